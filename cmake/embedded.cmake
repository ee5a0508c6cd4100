# SPDX-License-Identifier: Apache-2.0
# Esker inside another project (FetchContent, add_subdirectory): the target esker::client, built
# with that project's flags, static unless it sets BUILD_SHARED_LIBS. It installs nothing.
include(${CMAKE_CURRENT_LIST_DIR}/client.cmake)
find_package(GnuTLS REQUIRED)
find_package(ZLIB REQUIRED)
find_package(Python3 3.15 REQUIRED COMPONENTS Interpreter)

set(ESK_GENERATED ${PROJECT_BINARY_DIR}/generated)
add_custom_command(OUTPUT ${ESK_GENERATED}/base/errors.c ${ESK_GENERATED}/base/errors.h
    COMMAND Python3::Interpreter -B tools/generate.py --out ${ESK_GENERATED} generate_errors
    DEPENDS tools/generate_errors.py definitions/errors.toml
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR} VERBATIM)

esk_client_sources(sources)
add_library(esker_client ${sources} ${ESK_GENERATED}/base/errors.h)
add_library(esker::client ALIAS esker_client)
target_include_directories(esker_client BEFORE PUBLIC include PRIVATE src ${ESK_GENERATED})
target_compile_definitions(esker_client PRIVATE _GNU_SOURCE ESK_VERSION="${PROJECT_VERSION}")
target_compile_options(esker_client PRIVATE -fno-strict-aliasing -fsigned-char -w
    $<$<C_COMPILER_ID:GNU>:-fzero-init-padding-bits=all>)
target_link_libraries(esker_client PRIVATE GnuTLS::GnuTLS ZLIB::ZLIB)
target_link_options(esker_client PRIVATE
    LINKER:--version-script=${PROJECT_SOURCE_DIR}/src/client/libesker.map)
set_target_properties(esker_client PROPERTIES OUTPUT_NAME esker C_STANDARD 23 C_EXTENSIONS ON
    POSITION_INDEPENDENT_CODE ON VERSION ${PROJECT_VERSION} SOVERSION ${ESK_CLIENT_SOVERSION})
