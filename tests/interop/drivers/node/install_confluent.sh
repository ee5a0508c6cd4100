#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Installs Confluent's JavaScript client in the working directory, and its librdkafka in lib. The
# package's own installer downloads a binary, or the sources of OpenSSL and curl, from outside the
# registry. So this script compiles the addon and the bundled librdkafka, without optimization.
set -eu
prefix=$PWD
npm install --no-audit --no-fund --ignore-scripts --fetch-retries 0 --prefix=. \
    @confluentinc/kafka-javascript@1.11.1
(
    cd node_modules/@confluentinc/kafka-javascript/deps/librdkafka
    ./configure --prefix="$prefix" --no-download --disable-optimization --disable-debug-symbols
    make -j2 libs
    make install-subdirs
)
BUILD_LIBRDKAFKA=0 JOBS=2 CXXFLAGS="-O0 -I$prefix/include/librdkafka" LDFLAGS="-L$prefix/lib" \
    npm_config_nodedir="$(dirname "$(dirname "$(readlink -f "$(command -v node)")")")" \
    npm_config_build_from_source=true npm rebuild --ignore-scripts=false --prefix=.
