// SPDX-License-Identifier: Apache-2.0
//! ES01, the protocol of a broker's `--bind-binary`.
//!
//! [`BinaryClient`] blocks for each answer, [`PipelinedClient`] keeps many requests in flight, and
//! [`Consumer`] is a member of a group. None of them starts a thread or needs a runtime.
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
