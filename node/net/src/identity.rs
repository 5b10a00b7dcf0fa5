//! Converts between raw ed25519 public keys and libp2p peer ids.
//!
//! An ed25519 peer id is the identity multihash of the protobuf-encoded key: six fixed bytes followed by the 32 key
//! bytes. The conversion is therefore lossless in both directions.

use libp2p::{PeerId, identity::Keypair};

/// A peer: its 32-byte ed25519 public key.
pub type PeerKey = [u8; 32];

/// Identity multihash of 36 bytes (`00 24`), then protobuf: key type 1, ed25519 (`08 01`), 32 bytes follow (`12 20`).
/// From the libp2p peer id specification.
const ED25519_PREFIX: [u8; 6] = [0x00, 0x24, 0x08, 0x01, 0x12, 0x20];

/// The peer id of `key` as text (`12D3KooW…`).
pub fn peer_id_text(key: &PeerKey) -> String {
    to_peer_id(key).to_base58()
}

/// The public key, and so the peer, that belongs to an ed25519 secret seed.
pub(crate) fn peer_of_secret(secret: &[u8; 32]) -> Option<PeerKey> {
    from_peer_id(&keypair(secret)?.public().to_peer_id())
}

/// The libp2p key pair of an ed25519 secret seed.
pub(super) fn keypair(secret: &[u8; 32]) -> Option<Keypair> {
    // The callee wipes the buffer that it is given, so it gets a copy.
    Keypair::ed25519_from_bytes(*secret).ok()
}

/// The libp2p id of a key. Any 32 bytes have one, even if they are not a curve point and so can never connect.
pub(super) fn to_peer_id(key: &PeerKey) -> PeerId {
    let mut bytes = [0u8; 38];
    let (prefix, rest) = bytes.split_at_mut(ED25519_PREFIX.len());
    prefix.copy_from_slice(&ED25519_PREFIX);
    rest.copy_from_slice(key);
    PeerId::from_bytes(&bytes).expect("an identity multihash of 36 bytes is always a peer id")
}

/// The key in a libp2p id, or `None` if it is not ed25519.
pub(super) fn from_peer_id(id: &PeerId) -> Option<PeerKey> {
    id.to_bytes().strip_prefix(&ED25519_PREFIX)?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn agrees_with_libp2p_on_a_real_key() {
        let secret = [7u8; 32];
        let pair = keypair(&secret).expect("any seed is a key");
        let key = peer_of_secret(&secret).expect("any seed is a key");
        let public = pair.public().try_into_ed25519().expect("it is ed25519");
        assert_eq!(key, public.to_bytes());
        assert_eq!(to_peer_id(&key), pair.public().to_peer_id());
        assert!(peer_id_text(&key).starts_with("12D3KooW"));
    }

    #[test]
    fn other_key_types_are_refused() {
        // The id of an RSA key, from the libp2p specification's test vectors: a SHA-256 multihash.
        let rsa = "QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N";
        assert_eq!(from_peer_id(&rsa.parse().unwrap()), None);
    }

    proptest! {
        #[test]
        fn every_key_survives_the_text(key in any::<[u8; 32]>()) {
            prop_assert_eq!(from_peer_id(&peer_id_text(&key).parse().unwrap()), Some(key));
        }
    }
}
