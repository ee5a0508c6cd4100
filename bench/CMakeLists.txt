# SPDX-License-Identifier: Apache-2.0
# Short runs of two benchmarks, which prove that the scripts and what they share work.
foreach(name es01_http start)
    add_test(NAME bench.${name} COMMAND Python3::Interpreter -B ${name}_bench.py --quick
        WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
    esk_schedule(bench.${name} 300 bench)
    set_tests_properties(bench.${name} PROPERTIES ENVIRONMENT ESKER_BUILD=${CMAKE_BINARY_DIR})
endforeach()
