/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the shortcuts for gzip, LZ4 and zstd. They must agree with the libraries' decoders. */
#include "fuzz.h"

#include "support/model/inflate_oracle.h"

#define LIMIT_BYTES 200000

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    (void)check_gzip_against_library(esk_slice(data, size), LIMIT_BYTES);
    (void)check_lz4_against_library(esk_slice(data, size), LIMIT_BYTES);
    check_zstd_against_streaming(esk_slice(data, size), LIMIT_BYTES);
    return 0;
}
