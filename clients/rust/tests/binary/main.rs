// SPDX-License-Identifier: Apache-2.0
//! The tests of libesker (src/client), under their names, against a broker of a few lines. Those
//! against a real one are in tests/further/rust_test.py.
mod client;
mod fake_broker;
mod golden;
mod idempotent;
mod pipeline;
