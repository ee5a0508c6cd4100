# SPDX-License-Identifier: Apache-2.0
# bench/NAME.c becomes the program bench_NAME, which may use any library; NAME.sh, NAME.py and
# NAME_bench.py are benchmarks that ./do bench runs.
file(GLOB programs CONFIGURE_DEPENDS *.c)
foreach(source ${programs})
    get_filename_component(name ${source} NAME_WE)
    add_executable(bench_${name} ${source})
    add_dependencies(bench_${name} esk_generated)
    target_link_libraries(bench_${name} PRIVATE ${ESK_LIBRARIES})
endforeach()

# Short runs of two, which prove that the scripts and what they share work; goals do not count.
foreach(name produce_single start)
    add_test(NAME bench.${name} COMMAND Python3::Interpreter -B ${name}_bench.py --quick
        WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
    esk_schedule(bench.${name} 300 bench)
    set_tests_properties(bench.${name} PROPERTIES ENVIRONMENT ESKER_BUILD=${CMAKE_BINARY_DIR})
endforeach()
