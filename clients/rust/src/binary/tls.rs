// SPDX-License-Identifier: Apache-2.0
//! From `TlsOptions` to a configuration of rustls.
use super::{Error, ErrorKind::Invalid, Result, TlsOptions};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
};
use std::{fmt::Display, path::Path, sync::Arc};

type Verdict<T> = std::result::Result<T, rustls::Error>;

/// Graviola panics on a processor that lacks one of these.
fn built_in_provider() -> Option<CryptoProvider> {
    #[cfg(target_arch = "x86_64")]
    {
        use std::arch::is_x86_feature_detected as has;
        if has!("aes") && has!("pclmulqdq") && has!("bmi1") && has!("adx") && has!("avx2") {
            return Some(rustls_graviola::default_provider());
        }
    }
    #[cfg(target_arch = "aarch64")]
    {
        use std::arch::is_aarch64_feature_detected as has;
        if has!("neon") && has!("aes") && has!("pmull") && has!("sha2") {
            return Some(rustls_graviola::default_provider());
        }
    }
    None
}

/// One at least.
fn read_pem<T: PemObject>(field: &str, path: &Path) -> Result<Vec<T>> {
    let refuse =
        |why: &dyn Display| Invalid.with(format_args!("{field} {}: {why}", path.display()));
    let text = std::fs::read(path).map_err(|error| refuse(&error))?;
    let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&text);
    let items = T::pem_slice_iter(text).map(|item| item.map_err(|error| refuse(&error)));
    let items = items.collect::<Result<Vec<T>>>()?;
    if items.is_empty() {
        return Err(refuse(&"it has nothing of that kind as PEM text in ASCII or UTF-8"));
    }
    Ok(items)
}

fn unusable(why: impl Display) -> Error {
    Invalid.with(format_args!("TLS: {why}"))
}

pub fn configure(options: &TlsOptions) -> Result<Arc<ClientConfig>> {
    let provider = CryptoProvider::get_default()
        .cloned()
        .or_else(|| built_in_provider().map(Arc::new))
        .ok_or_else(|| unusable("this processor needs rustls's CryptoProvider::install_default"))?;
    let identity = match (&options.cert_file, &options.key_file) {
        (Some(chain), Some(key)) => {
            Some((read_pem("cert_file", chain)?, read_pem::<PrivateKeyDer>("key_file", key)?))
        }
        (None, None) => None,
        _ => return Err(Invalid.with("cert_file and key_file go together")),
    };
    let trusted = match &options.ca_file {
        Some(path) => read_pem("ca_file", path)?,
        None => rustls_native_certs::load_native_certs().certs,
    };
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(trusted.iter().cloned());
    let chains = WebPkiServerVerifier::builder_with_provider(roots.into(), provider.clone());
    let verifier = Verifier { chains: chains.build().map_err(unusable)?, trusted };
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(unusable)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    Ok(Arc::new(match identity {
        Some((chain, mut keys)) => {
            builder.with_client_auth_cert(chain, keys.remove(0)).map_err(unusable)?
        }
        None => builder.with_no_client_auth(),
    }))
}

/// The usual checks, with one exception. `openssl req -x509` marks a self-signed certificate as an
/// authority, and rustls refuses those as a server's own. Here it passes if just that certificate
/// is trusted and names the server; its dates were checked before the refusal.
#[derive(Debug)]
struct Verifier {
    chains: Arc<WebPkiServerVerifier>,
    trusted: Vec<CertificateDer<'static>>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer,
        chain: &[CertificateDer],
        name: &ServerName,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Verdict<ServerCertVerified> {
        match self.chains.verify_server_cert(own, chain, name, ocsp, now) {
            Err(rustls::Error::InvalidCertificate(CertificateError::Other(why)))
                if why.0.downcast_ref() == Some(&webpki::Error::CaUsedAsEndEntity)
                    && self.trusted.contains(own) =>
            {
                verify_server_name(&own.try_into()?, name).map(|()| ServerCertVerified::assertion())
            }
            verdict => verdict,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        signer: &CertificateDer,
        signature: &DigitallySignedStruct,
    ) -> Verdict<HandshakeSignatureValid> {
        self.chains.verify_tls12_signature(message, signer, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        signer: &CertificateDer,
        signature: &DigitallySignedStruct,
    ) -> Verdict<HandshakeSignatureValid> {
        self.chains.verify_tls13_signature(message, signer, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chains.supported_verify_schemes()
    }
}
