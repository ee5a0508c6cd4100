// SPDX-License-Identifier: Apache-2.0
//! Clients of Esker, an event-streaming broker.
//!
//! ```no_run
//! use es_broker::binary::{BinaryClient, ClientOptions, Record};
//!
//! let mut client = BinaryClient::connect("127.0.0.1:9001", ClientOptions::default())?;
//! let written = client.produce("orders", &[Record::new("checkout").key("user-1")])?;
//! for message in &client.consume("orders", written[0].partition, 0, 100, 1 << 20)? {
//!     println!("{} {}", message.offset, String::from_utf8_lossy(message.value));
//! }
//! # Ok::<(), es_broker::binary::Error>(())
//! ```
pub mod binary;
