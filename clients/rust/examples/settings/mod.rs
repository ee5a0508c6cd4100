// SPDX-License-Identifier: Apache-2.0
//! What the examples take from the environment.
use es_broker::binary::{ClientOptions, TlsOptions};
use std::env;

pub fn options() -> ClientOptions {
    let path = |name| env::var_os(name).map(Into::into);
    ClientOptions {
        key: env::var("ESK_KEY").ok(),
        tls: path("ESK_CA").map(|file| TlsOptions {
            ca_file: Some(file),
            cert_file: path("ESK_CERT"),
            key_file: path("ESK_CERT_KEY"),
            ..Default::default()
        }),
        gzip: env::var_os("ESK_GZIP").is_some(),
        ..Default::default()
    }
}
