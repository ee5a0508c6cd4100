# SPDX-License-Identifier: Apache-2.0
file(GLOB openapi_files RELATIVE ${CMAKE_SOURCE_DIR} CONFIGURE_DEPENDS
    ${CMAKE_SOURCE_DIR}/definitions/openapi/*.toml)
set(openapi_pages docs/reference/http-records.md docs/reference/http-schemas.md
    docs/reference/http-operations.md)
esk_generate(tools/generate_openapi.py
    "VERSION;definitions/routes.toml;definitions/topic_settings.toml;${openapi_files}"
    "server/http/calls/openapi.inc;openapi.json;${openapi_pages}")
