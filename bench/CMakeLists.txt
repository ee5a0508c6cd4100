# SPDX-License-Identifier: Apache-2.0
# Short runs of two benchmarks, which prove that the scripts and what they share work.
set(ephemeral_options --case ready)
foreach(name es01_http ephemeral)
    add_test(NAME bench.${name}
        COMMAND Python3::Interpreter -B ${name}_bench.py --quick ${${name}_options}
        WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
    esk_schedule(bench.${name} 300 bench check)
    set_tests_properties(bench.${name} PROPERTIES ENVIRONMENT ESKER_BUILD=${CMAKE_BINARY_DIR})
endforeach()
