# SPDX-License-Identifier: Apache-2.0
# NAME_fuzz.c defines LLVMFuzzerTestOneInput and may use any library; its seeds are corpus/NAME/.
# With ESK_FUZZ (clang) it becomes a libFuzzer program. In every other build the same source, linked
# to replay_main.c, runs over its seeds as the test fuzz.NAME.
file(GLOB fuzzers CONFIGURE_DEPENDS *_fuzz.c)
add_custom_target(fuzzers)
foreach(source ${fuzzers})
    get_filename_component(program ${source} NAME_WE)
    string(REGEX REPLACE "_fuzz$" "" name ${program})
    if(ESK_FUZZ)
        add_executable(${program} ${source})
        target_link_options(${program} PRIVATE -fsanitize=fuzzer)
    else()
        add_executable(${program} ${source} replay_main.c)
        esk_build_quickly(${program})
        add_test(NAME fuzz.${name} COMMAND ${program} ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
        set_tests_properties(fuzz.${name} PROPERTIES TIMEOUT 120 LABELS unit)
    endif()
    add_dependencies(fuzzers ${program})
    # The tool and the broker have functions of the same name, so few targets may link both.
    file(STRINGS ${source} tool REGEX "^#include \"esk/" LIMIT_COUNT 1)
    list(TRANSFORM tool REPLACE ".+" esk_esk)
    target_link_libraries(${program} PRIVATE esk_test_support ${tool} esk_esker ${ESK_LIBRARIES})
endforeach()
