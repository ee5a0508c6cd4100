// SPDX-License-Identifier: Apache-2.0
//! ES01, the protocol of a broker's `--bind-binary`.
//!
//! Most programs need [`Producer`], [`Consumer`] or [`Worker`]. Each runs one thread, and has
//! futures that work in any runtime, or with [`block_on`]. No future blocks, each yields during a
//! backlog, and any may be dropped. Only their constructors and destructors block an async program,
//! so end them with `close`. Consumers and workers report an outage to the crate `log`.
//!
//! [`BinaryClient`] blocks for each answer, and [`PipelinedClient`] keeps many requests in flight.
//! They send exactly the requests that the program makes, and start no thread.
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
mod acks;
mod blocking;
mod channel;
mod commits;
mod connection;
mod consumer;
mod delivery;
mod dialer;
mod driver;
mod error;
mod gzip;
mod jobs;
mod lane;
mod leases;
mod member;
mod numbering;
mod options;
mod outbox;
mod partitioner;
mod pipelined;
mod probe;
mod producer;
mod records;
mod reply;
mod requests;
mod shares;
mod tls;
mod tray;
mod turn;
mod wire;
mod worker;

pub use blocking::BinaryClient;
pub use consumer::{Consumer, Received, Revocation};
pub use delivery::Delivery;
pub use error::{Error, ErrorKind, Result};
pub use jobs::{Cancellation, JobState};
pub use options::{ClientOptions, TlsOptions};
pub use partitioner::{Partitioner, Topic};
pub use pipelined::{Answer, PipelinedClient, Ticket};
pub use producer::{Producer, ProducerOptions};
pub use records::{Batch, Fetch, Header, Headers, Message, Messages, Record, Written};
pub use reply::{Reply, block_on};
pub use worker::{Job, Worker};
