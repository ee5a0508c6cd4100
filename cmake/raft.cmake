# SPDX-License-Identifier: Apache-2.0
# esk_raft: the Rust library of src/consensus/raft. It is the same for every preset, so they share
# one folder. Only linking waits for it: cargo runs beside the C compilers.

set(ESK_CARGO_TARGET ${CMAKE_SOURCE_DIR}/build/cargo CACHE PATH "Where cargo builds")
set(ESK_RAFT_LIBRARY "$ENV{ESK_RAFT_LIBRARY}" CACHE FILEPATH "A libesk_raft.a, already built")

add_library(esk_raft INTERFACE)
if(ESK_RAFT_LIBRARY)
    set(raft_library ${ESK_RAFT_LIBRARY})
else()
    find_program(CARGO_PROGRAM cargo REQUIRED)
    set(crate ${CMAKE_SOURCE_DIR}/src/consensus/raft)
    set(raft_library ${CMAKE_BINARY_DIR}/libesk_raft.a)
    file(GLOB crate_sources CONFIGURE_DEPENDS ${crate}/Cargo.* ${crate}/src/*.rs)
    add_custom_command(OUTPUT ${raft_library}
        COMMAND ${CMAKE_COMMAND} -E env ${ESK_CARGO_ENVIRONMENT}
            ${CARGO_PROGRAM} build --quiet --release --locked
            --manifest-path ${crate}/Cargo.toml --target-dir ${ESK_CARGO_TARGET}
        COMMAND ${CMAKE_COMMAND} -E copy
            ${ESK_CARGO_TARGET}/${ESK_RUST_TARGET}/release/libesk_raft.a ${raft_library}
        DEPENDS ${crate_sources} COMMENT "Building raft-rs" VERBATIM)
    # No target depends on this one, or its sources would wait too; Ninja goes by the file.
    add_custom_target(esk_raft_build DEPENDS ${raft_library})
    if(NOT CMAKE_GENERATOR MATCHES Ninja)
        add_dependencies(esk_raft esk_raft_build)
    endif()
endif()
target_link_libraries(esk_raft INTERFACE ${raft_library} ${CMAKE_DL_LIBS})
target_link_options(esk_raft INTERFACE LINKER:--gc-sections)
