// SPDX-License-Identifier: Apache-2.0
//! ES01, the protocol of a broker's `--bind-binary`.
//!
//! [`BinaryClient`] blocks for each answer, [`PipelinedClient`] keeps many requests in flight, and
//! [`Consumer`] is a member of a group. None of them starts a thread or needs a runtime.
//!
//! # Async programs
//!
//! The clients are `Send`, and have no `async` methods. Run a client on a dedicated thread, or
//! register a [`PipelinedClient`]'s file descriptor with your runtime. In the second case, call
//! `wait_for(Duration::ZERO)` until it returns `None`. Do that after each submit, whenever the
//! descriptor is readable, and no later than the time that `due()` returns.
//!
//! # TLS
//!
//! The broker's certificate must list the host as a subject alternative name. To trust a
//! self-signed certificate, pass that certificate as `ca_file`.
//!
//! The crate uses rustls with the cryptography provider Graviola, which needs x86-64 with AVX2 and
//! ADX, or 64-bit Arm with the cryptography extensions. On other processors, `connect` returns an
//! error until you install another provider with `CryptoProvider::install_default`. The crate
//! always prefers an installed provider.
mod blocking;
mod channel;
mod connection;
mod consumer;
mod dialer;
mod error;
mod gzip;
mod numbering;
mod options;
mod partitioner;
mod pipelined;
mod probe;
mod records;
mod requests;
mod tls;
mod wire;

pub use blocking::BinaryClient;
pub use consumer::Consumer;
pub use error::{Error, ErrorKind, Result};
pub use options::{ClientOptions, TlsOptions};
pub use partitioner::{Partitioner, Topic};
pub use pipelined::{Answer, PipelinedClient, Ticket};
pub use records::{Batch, Fetch, Header, Headers, Message, Messages, Record, Written};
