//! Reports clients that speak only HTTP/2, as gRPC's do. They cannot read an HTTP/1.1 error, so only the log can say why
//! they fail.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio_rustls::rustls::server::ClientHello;

use crate::log_limit::is_power_of_ten;

static CONNECTIONS: AtomicU64 = AtomicU64::new(0);

/// Over TLS, such a client may hang up after the handshake, without sending HTTP/2's preface.
pub(crate) fn is_required_by(hello: &ClientHello<'_>) -> bool {
    let offers = |protocol: &[u8]| hello.alpn().is_some_and(|mut offered| offered.any(|it| it == protocol));
    offers(b"h2") && !offers(b"http/1.1")
}

pub(crate) fn warn_unsupported() {
    let count = CONNECTIONS.fetch_add(1, Ordering::Relaxed) + 1;
    if is_power_of_ten(count) {
        tracing::warn!(
            "a client asked for gRPC or HTTP/2 ({count} so far), but only HTTP/1.1 is served: for OpenTelemetry, set \
             OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf, or replace the gRPC exporter in the code with the HTTP one"
        );
    }
}
