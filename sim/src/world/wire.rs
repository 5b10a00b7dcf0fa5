//! Estimates the bytes that daemons send at their network interfaces, from the framing and the timers of their
//! transport: Yamux and Noise over TCP, IPv4 and Ethernet. Retransmitted data is not counted.

use std::collections::BTreeMap;

use folklore_protocol::config::PING_INTERVAL_MS;

/// Ethernet, IPv4, and TCP with timestamps. This is also the size of an acknowledgement.
const PACKET_HEADER_BYTES: u64 = 14 + 20 + 32;
/// A SYN has further TCP options.
const SYN_BYTES: u64 = PACKET_HEADER_BYTES + 8;
/// The data in a packet, at an MTU of 1,500 bytes.
const SEGMENT_BYTES: u64 = 1_448;
/// The length and the authentication tag of a Noise message.
const NOISE_OVERHEAD_BYTES: u64 = 2 + 16;
const YAMUX_HEADER_BYTES: u64 = 12;
/// Yamux splits longer writes.
const YAMUX_BODY_BYTES: u64 = 16 * 1024;
/// The length in front of each Folklore message.
const FRAME_HEADER_BYTES: u64 = 4;
const PING_PAYLOAD_BYTES: u64 = 32;
/// A ping and its echo.
const PING_BYTES: u64 = 2 * write_bytes(PING_PAYLOAD_BYTES);
/// When a connection is used, Yamux measures its round trip, but at most this often.
const RTT_PROBE_EVERY_MS: u64 = 10_000;
/// A probe and its echo from each end. Three of these frames share a packet with other data.
const RTT_PROBE_BYTES: u64 = 4 * (YAMUX_HEADER_BYTES + NOISE_OVERHEAD_BYTES) + PACKET_HEADER_BYTES;
const IDENTIFY_EVERY_MS: u64 = 3_600_000;
/// Both ends' libp2p identify messages and their streams, in a packet capture of two daemons.
const IDENTIFY_BYTES: u64 = 1_700;
/// The handshakes of TCP and Noise and the opening of all streams, in the same capture.
const CONNECTION_BYTES: u64 = 7_200;

/// The packets of one write to a stream, and an acknowledgement for every second one and for the last.
const fn write_bytes(written: u64) -> u64 {
    let frames = written.div_ceil(YAMUX_BODY_BYTES);
    let encrypted = written + frames * (YAMUX_HEADER_BYTES + NOISE_OVERHEAD_BYTES);
    let packets = encrypted.div_ceil(SEGMENT_BYTES);
    encrypted + (packets + packets.div_ceil(2)) * PACKET_HEADER_BYTES
}

/// One end of a connection.
#[derive(Debug, Clone, Copy)]
struct End {
    /// When it last wrote, and how much. The daemon sends the messages of one instant in one write.
    wrote_at_ms: u64,
    written: u64,
    /// When it was last sent a message, a ping or an echo.
    heard_at_ms: u64,
}

/// The traffic of one connection, in both directions.
#[derive(Debug)]
struct Flow {
    ends: [End; 2],
    opened_at_ms: u64,
    probed_at_ms: u64,
    bytes: u64,
}

impl Flow {
    fn new(now_ms: u64) -> Self {
        let end = End { wrote_at_ms: now_ms, written: 0, heard_at_ms: now_ms };
        Self { ends: [end; 2], opened_at_ms: now_ms, probed_at_ms: now_ms, bytes: CONNECTION_BYTES }
    }

    fn message(&mut self, now_ms: u64, side: usize, bytes: u64) {
        self.keep_alive(now_ms);
        self.probe(now_ms);
        self.ends[1 - side].heard_at_ms = now_ms;
        let sender = &mut self.ends[side];
        if sender.wrote_at_ms < now_ms {
            self.bytes += write_bytes(std::mem::take(&mut sender.written));
            sender.wrote_at_ms = now_ms;
        }
        sender.written += FRAME_HEADER_BYTES + bytes;
    }

    /// Counts the pings until now. An end pings after an interval of silence, and one exchange serves both ends.
    fn keep_alive(&mut self, now_ms: u64) {
        loop {
            let due_ms = self.ends[0].heard_at_ms.min(self.ends[1].heard_at_ms) + PING_INTERVAL_MS;
            if due_ms > now_ms {
                return;
            }
            self.bytes += PING_BYTES;
            self.probe(due_ms);
            self.ends.iter_mut().for_each(|end| end.heard_at_ms = due_ms);
        }
    }

    fn probe(&mut self, at_ms: u64) {
        if at_ms >= self.probed_at_ms + RTT_PROBE_EVERY_MS {
            self.probed_at_ms = at_ms;
            self.bytes += RTT_PROBE_BYTES;
        }
    }

    fn total_bytes(&mut self, now_ms: u64) -> u64 {
        self.keep_alive(now_ms);
        let last_writes: u64 = self.ends.iter().map(|end| write_bytes(end.written)).sum();
        // Spread evenly, so that a rate does not depend on whether its window contains an exchange.
        let identify = (now_ms - self.opened_at_ms) * IDENTIFY_BYTES / IDENTIFY_EVERY_MS;
        self.bytes + last_writes + identify
    }
}

/// The traffic of all nodes together. The times of its calls must not decrease.
#[derive(Debug, Default)]
pub(crate) struct WireMeter {
    /// The open connections, by their number.
    flows: BTreeMap<u64, Flow>,
    /// The traffic of dials and of closed connections.
    other_bytes: u64,
}

impl WireMeter {
    pub(super) fn syn(&mut self) {
        self.other_bytes += SYN_BYTES;
    }

    pub(super) fn opened(&mut self, now_ms: u64, connection: u64) {
        self.flows.insert(connection, Flow::new(now_ms));
    }

    pub(super) fn message(&mut self, now_ms: u64, connection: u64, (from, to): (usize, usize), bytes: usize) {
        if let Some(flow) = self.flows.get_mut(&connection) {
            flow.message(now_ms, usize::from(from > to), bytes as u64);
        }
    }

    pub(super) fn closed(&mut self, now_ms: u64, connection: u64) {
        if let Some(mut flow) = self.flows.remove(&connection) {
            self.other_bytes += flow.total_bytes(now_ms);
        }
    }

    pub(crate) fn total_bytes(&mut self, now_ms: u64) -> u64 {
        self.other_bytes + self.flows.values_mut().map(|flow| flow.total_bytes(now_ms)).sum::<u64>()
    }
}
