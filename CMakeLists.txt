# SPDX-License-Identifier: Apache-2.0
# The libraries and programs are those of definitions/layers.toml; their sources are found by glob.
cmake_minimum_required(VERSION 4.4)
file(STRINGS VERSION ESK_VERSION)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS VERSION)
project(esker VERSION ${ESK_VERSION} LANGUAGES C)
include(cmake/compilers.cmake)
esk_require_compiler(C)
if(NOT PROJECT_IS_TOP_LEVEL)
    include(cmake/embedded.cmake) # another project wants the client library, and nothing else
    return()
endif()
enable_language(CXX)
esk_require_compiler(CXX)

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE RelWithDebInfo)
endif()
set(ESK_SANITIZE "" CACHE STRING "Value of -fsanitize=, empty for none")
option(ESK_COVERAGE "Count the lines and branches that run (clang only)" OFF)
option(ESK_FUZZ "Build the libFuzzer targets (clang only)" OFF)

find_program(CCACHE_PROGRAM ccache)
if(CCACHE_PROGRAM)
    set(CMAKE_C_COMPILER_LAUNCHER ${CCACHE_PROGRAM})
    set(CMAKE_CXX_COMPILER_LAUNCHER ${CCACHE_PROGRAM})
endif()

include(cmake/esker.cmake)
include(cmake/hardening.cmake)
include(cmake/schedule.cmake)
include(cmake/client.cmake)
include(cmake/raft.cmake)

enable_testing()
esk_generated_sources()

esk_libraries()
esk_client_library()
include(cmake/install.cmake)

esk_test_support()
esk_tests()
esk_pytests()
# Definitions, error codes and golden vectors against Kafka's own jars, where Maven answers.
add_test(NAME kafka.against_jars COMMAND Python3::Interpreter -B
    ${CMAKE_SOURCE_DIR}/tests/golden/kafka/make_vectors.py check)
set_tests_properties(kafka.against_jars PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 900 LABELS further)
foreach(extra tests/sim tests/fuzz bench)
    if(EXISTS ${CMAKE_SOURCE_DIR}/${extra}/CMakeLists.txt)
        add_subdirectory(${extra})
    endif()
endforeach()
