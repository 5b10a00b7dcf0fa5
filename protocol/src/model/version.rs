//! The wire protocol version. Defined here because decoding errors report it.

/// The wire protocol version. Peers with any other version are refused and disconnected. So that this can be reported,
/// every version starts `Hello` with this number and encodes `Refusal` in the same way.
pub const PROTOCOL_VERSION: u32 = 6;
