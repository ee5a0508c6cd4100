# SPDX-License-Identifier: Apache-2.0
file(GLOB console_files RELATIVE ${CMAKE_SOURCE_DIR} CONFIGURE_DEPENDS
    ${CMAKE_SOURCE_DIR}/console/*.html ${CMAKE_SOURCE_DIR}/console/*.css
    ${CMAKE_SOURCE_DIR}/console/*.js)
esk_generate(tools/generate_console.py "definitions/topic_settings.toml;${console_files}"
    server/http/calls/console_files.inc)
