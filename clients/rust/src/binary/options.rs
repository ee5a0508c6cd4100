// SPDX-License-Identifier: Apache-2.0
//! How to reach a broker, and how patient to be with it.
use super::{ErrorKind, Result};
use std::{fmt, path::PathBuf, time::Duration};

/// Longer times count as this, so that adding them to a clock cannot overflow.
pub(super) const FOREVER: Duration = Duration::from_secs(1 << 28);

/// Name the fields that differ, and end with `..Default::default()`. Its `Debug` leaves out
/// the key.
#[derive(Clone)]
pub struct ClientOptions {
    /// An API key's secret.
    pub key: Option<String>,
    /// What `esk client list` shows. A producer, consumer or worker has its program's name by default.
    pub name: Option<String>,
    /// Begin with the first of several addresses, instead of a random one.
    pub prefers_first_address: bool,
    /// A broker with a certificate speaks nothing else.
    pub tls: Option<TlsOptions>,
    /// Compress payloads both ways.
    pub gzip: bool,
    /// For the connection and the handshakes with one address; 10 s.
    pub connect_timeout: Duration,
    /// From submitting to the answer, retries included; 30 s.
    pub request_timeout: Duration,
    /// Make a lost connection anew; true.
    pub reconnects: bool,
    /// The first pause before another attempt, which then doubles; 50 ms.
    pub backoff_min: Duration,
    /// The longest; 5 s.
    pub backoff_max: Duration,
    /// The client takes a random producer id and numbers each partition's records, so that a
    /// request is sent again after a lost connection or a passing error and yet written once, in
    /// order. Each record then names its partition, and a request had best be for one alone.
    pub idempotent: bool,
    /// Or the program numbers records itself, under an id that it keeps over restarts.
    pub producer_id: Option<String>,
    /// Requests whose answers were not taken yet, 1 to 65,536; 32, as many as a broker works on.
    pub in_flight_max: usize,
    /// A larger answer is an error; 80 MiB.
    pub answer_bytes_max: usize,
}

/// By default the system's authorities are trusted, and the certificate must name the host.
#[derive(Clone, Debug, Default)]
pub struct TlsOptions {
    /// PEM: the authorities to trust instead, or the broker's own self-signed certificate.
    pub ca_file: Option<PathBuf>,
    /// What the certificate must name instead.
    pub server_name: Option<String>,
    /// PEM: the client's certificate, for mutual TLS.
    pub cert_file: Option<PathBuf>,
    /// PEM: the key of that certificate.
    pub key_file: Option<PathBuf>,
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self {
            key: None,
            name: None,
            prefers_first_address: false,
            tls: None,
            gzip: false,
            connect_timeout: Duration::from_secs(10),
            request_timeout: Duration::from_secs(30),
            reconnects: true,
            backoff_min: Duration::from_millis(50),
            backoff_max: Duration::from_secs(5),
            idempotent: false,
            producer_id: None,
            in_flight_max: 32,
            answer_bytes_max: 80 << 20,
        }
    }
}

impl fmt::Debug for ClientOptions {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        out.debug_struct("ClientOptions")
            .field("key", &self.key.as_ref().map(|_| "hidden"))
            .field("name", &self.name)
            .field("prefers_first_address", &self.prefers_first_address)
            .field("tls", &self.tls)
            .field("gzip", &self.gzip)
            .field("connect_timeout", &self.connect_timeout)
            .field("request_timeout", &self.request_timeout)
            .field("reconnects", &self.reconnects)
            .field("backoff_min", &self.backoff_min)
            .field("backoff_max", &self.backoff_max)
            .field("idempotent", &self.idempotent)
            .field("producer_id", &self.producer_id)
            .field("in_flight_max", &self.in_flight_max)
            .field("answer_bytes_max", &self.answer_bytes_max)
            .finish()
    }
}

pub(super) fn is_name(text: &str) -> bool {
    (1..=super::wire::NAME_BYTES_MAX).contains(&text.len()) && !text.contains(char::is_control)
}

impl ClientOptions {
    pub(super) fn check(&self) -> Result<()> {
        let id_bytes = self.producer_id.as_ref().map_or(1, String::len);
        let problem = if self.key.as_ref().is_some_and(|key| key.len() > 1024) {
            "key is longer than 1,024 bytes"
        } else if !self.name.as_deref().is_none_or(is_name) {
            "name: expected 1 to 200 bytes without control characters"
        } else if !(1..=65536).contains(&self.in_flight_max) {
            "in_flight_max: expected 1 to 65,536"
        } else if !(1024..=1 << 30).contains(&self.answer_bytes_max) {
            "answer_bytes_max: expected 1 KiB to 1 GiB"
        } else if self.connect_timeout.is_zero() || self.request_timeout.is_zero() {
            "a time-out of 0 leaves no time"
        } else if self.backoff_min.is_zero() || self.backoff_max < self.backoff_min {
            "backoff_min: expected more than 0, up to backoff_max"
        } else if self.idempotent && self.producer_id.is_some() {
            "producer_id must be None with idempotent, which generates its own id"
        } else if !(1..=200).contains(&id_bytes) {
            "producer_id: expected 1 to 200 bytes"
        } else {
            return Ok(());
        };
        Err(ErrorKind::Invalid.with(problem))
    }

    /// Before the try of that number, from 0; a quarter more or less by chance.
    pub(super) fn pause(&self, number: u32) -> Duration {
        let pause = self.backoff_min.saturating_mul(1 << number.min(30)).min(self.backoff_max);
        pause.min(FOREVER) / 100 * (75 + getrandom::u32().unwrap_or(0) % 51)
    }
}
