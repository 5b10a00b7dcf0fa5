//! A listener's TLS certificate, which follows its files when they are renewed.

use std::{
    fmt::Display,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tokio_rustls::{
    TlsAcceptor,
    rustls::{
        ServerConfig,
        crypto::aws_lc_rs::default_provider,
        pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
        server::{ClientHello, ResolvesServerCert},
        sign::CertifiedKey,
    },
};

use super::RemoteError;

/// A handshake reads the files again if none has for this long.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

pub(super) fn acceptor(chain_file: &Path, key_file: &Path) -> Result<TlsAcceptor, RemoteError> {
    let pair = with_key(read_chain(chain_file)?, key_file)?;
    let loaded = Mutex::new(Loaded { pair, checked: Instant::now(), has_warned: false });
    let certificate = Certificate { chain_file: chain_file.into(), key_file: key_file.into(), loaded };
    let config = ServerConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(certificate));
    Ok(Arc::new(config).into())
}

#[derive(Debug)]
struct Certificate {
    chain_file: PathBuf,
    key_file: PathBuf,
    loaded: Mutex<Loaded>,
}

#[derive(Debug)]
struct Loaded {
    pair: Arc<CertifiedKey>,
    checked: Instant,
    has_warned: bool,
}

impl Certificate {
    fn reload(&self, loaded: &mut Loaded) -> Result<(), RemoteError> {
        // Opening a pipe again would block.
        if let Some(path) = [&self.chain_file, &self.key_file].into_iter().find(|path| !path.is_file()) {
            return Err(unreadable(path, &"it is missing, or no regular file"));
        }
        let chain = read_chain(&self.chain_file)?;
        if chain != loaded.pair.cert {
            loaded.pair = with_key(chain, &self.key_file)?;
            tracing::info!("reloaded the certificate {}", self.chain_file.display());
        }
        Ok(())
    }
}

impl ResolvesServerCert for Certificate {
    /// A renewal writes two files, so the earlier pair stays in use until the new ones match.
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let mut loaded = self.loaded.lock();
        if loaded.checked.elapsed() >= RELOAD_INTERVAL {
            let reloaded = self.reload(&mut loaded);
            if let Err(error) = &reloaded
                && !loaded.has_warned
            {
                tracing::warn!("keeping the earlier certificate: {error}");
            }
            loaded.has_warned = reloaded.is_err();
            loaded.checked = Instant::now();
        }
        Some(loaded.pair.clone())
    }
}

fn read_chain(path: &Path) -> Result<Vec<CertificateDer<'static>>, RemoteError> {
    let chain = CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let chain = chain.map_err(|error| unreadable(path, &error))?;
    if chain.is_empty() {
        return Err(unreadable(path, &"it holds no certificate"));
    }
    Ok(chain)
}

/// Fails unless the key belongs to the chain.
fn with_key(chain: Vec<CertificateDer<'static>>, key_file: &Path) -> Result<Arc<CertifiedKey>, RemoteError> {
    let key = PrivateKeyDer::from_pem_file(key_file).map_err(|error| unreadable(key_file, &error))?;
    Ok(Arc::new(CertifiedKey::from_der(chain, key, &default_provider())?))
}

fn unreadable(path: &Path, reason: &dyn Display) -> RemoteError {
    RemoteError::Pem(path.into(), reason.to_string())
}
