//! Loopback ports that tests in other processes cannot get.

use std::net::{TcpListener, TcpStream};

/// A port on 127.0.0.1 at which nothing listens yet. It stays reserved until this process ends.
///
/// An open connection keeps the port bound, so Linux gives it to no socket that asks for port 0. A server that names
/// the port can still listen on it, because servers set `SO_REUSEADDR`.
pub fn reserved_port() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("a listener has an address");
    let client = TcpStream::connect(address).expect("a connection on loopback");
    let (accepted, _) = listener.accept().expect("the connection is waiting");
    std::mem::forget((client, accepted));
    address.port()
}
