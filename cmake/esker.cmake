# SPDX-License-Identifier: Apache-2.0
# What the top CMakeLists.txt is written in: flags, generated sources, libraries, programs, tests.

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
# The tests need the environment that `./do` makes. The generators run on any Python 3.15.
if(NOT Python3_EXECUTABLE AND EXISTS ${CMAKE_SOURCE_DIR}/build/python/bin/python3)
    set(Python3_EXECUTABLE ${CMAKE_SOURCE_DIR}/build/python/bin/python3)
endif()
find_package(Python3 3.15 REQUIRED COMPONENTS Interpreter)
set(ESK_GENERATED ${CMAKE_BINARY_DIR}/generated)

option(ESK_TEST_HOOKS "esker takes ESKER_FAULTS and injected errors; never in a release" OFF)
# A newer compiler's warning must not stop a user's build, so only developers' presets have this on.
set(is_for_developers OFF)
if(ESK_TEST_HOOKS OR ESK_SANITIZE)
    set(is_for_developers ON)
endif()
option(ESK_WERROR "A compiler's warning is an error" ${is_for_developers})

add_library(esk_flags INTERFACE)
target_compile_options(esk_flags INTERFACE
    -Wall -Wextra $<$<BOOL:${ESK_WERROR}>:-Werror> -fno-strict-aliasing -fno-omit-frame-pointer
    $<$<COMPILE_LANGUAGE:C>:-Wconversion -Wno-sign-conversion -Wshadow>
    $<$<COMPILE_LANGUAGE:C>:-Wstrict-prototypes -Wmissing-prototypes>)
# No -march: the programs run on every processor of their architecture. A function that wants more
# is marked with what it needs, and its caller asks the processor.
if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64 AND CMAKE_C_COMPILER_ID STREQUAL GNU)
    # gcc would copy some tens of bytes by `rep movs`, whose start costs more than the call.
    target_compile_options(esk_flags INTERFACE -mstringop-strategy=libcall)
elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL aarch64)
    # Characters and floating-point results are as on x86-64, so the nodes of a cluster agree.
    target_compile_options(esk_flags INTERFACE -fsigned-char -ffp-contract=off)
endif()
target_compile_definitions(esk_flags INTERFACE _GNU_SOURCE _FILE_OFFSET_BITS=64
    ESK_VERSION="${PROJECT_VERSION}")
target_include_directories(esk_flags INTERFACE ${CMAKE_SOURCE_DIR}/src ${CMAKE_SOURCE_DIR}/include
    ${ESK_GENERATED})
target_link_libraries(esk_flags INTERFACE Threads::Threads m)
if(ESK_TEST_HOOKS)
    target_compile_definitions(esk_flags INTERFACE ESK_TEST_HOOKS)
endif()
if(ESK_SANITIZE)
    target_compile_options(esk_flags INTERFACE -fsanitize=${ESK_SANITIZE} -fno-sanitize-recover=all)
    if(CMAKE_C_COMPILER_ID STREQUAL GNU)
        # gcc's own advice: the checks that it inserts make these warnings see ghosts.
        target_compile_options(esk_flags INTERFACE -Wno-maybe-uninitialized -Wno-format-truncation)
    endif()
    target_link_options(esk_flags INTERFACE -fsanitize=${ESK_SANITIZE})
endif()
if(ESK_COVERAGE)
    # The counters live in a mapped file, so they survive a broker that a test kills.
    target_compile_options(esk_flags INTERFACE -fprofile-instr-generate -fcoverage-mapping
        -fprofile-update=atomic "SHELL:-mllvm -runtime-counter-relocation")
    target_link_options(esk_flags INTERFACE -fprofile-instr-generate)
endif()
if(ESK_FUZZ)
    target_compile_options(esk_flags INTERFACE -fsanitize=fuzzer-no-link)
    target_link_options(esk_flags INTERFACE -fsanitize=fuzzer-no-link)
endif()

# Runs tools/generate.py, which writes below ESK_GENERATED, a folder on the include path. A .c
# output of a folder of src/ becomes a source of that folder's library. Every library and program
# waits for the target esk_generated. The generators themselves say which files they write, so CMake
# runs again when one of them changes.
function(esk_generated_sources)
    set(driver ${Python3_EXECUTABLE} -B ${CMAKE_SOURCE_DIR}/tools/generate.py)
    file(GLOB scripts CONFIGURE_DEPENDS tools/generate*.py tools/kafka_*.py)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${scripts})
    execute_process(COMMAND ${driver} --list OUTPUT_VARIABLE outputs COMMAND_ERROR_IS_FATAL ANY)
    # Ninja must know each output that the compiler reads, also those that it embeds.
    string(REGEX MATCHALL "[^\n]+\\.(c|h|inc|css|html|js|json)\n" outputs "${outputs}")
    list(TRANSFORM outputs STRIP)
    foreach(output ${outputs})
        if(output MATCHES "^(.+)/[^/]+\\.c$")
            string(REPLACE "/" "_" id ${CMAKE_MATCH_1})
            set_property(GLOBAL APPEND PROPERTY ESK_GENERATED_${id} ${ESK_GENERATED}/${output})
        endif()
    endforeach()
    list(TRANSFORM outputs PREPEND ${ESK_GENERATED}/)
    file(GLOB inputs CONFIGURE_DEPENDS VERSION tools/*.py definitions/*.toml definitions/*/*.toml
        definitions/kafka/*/*.json console/* src/server/kafka/apis.c src/server/es01/calls.c)
    add_custom_command(OUTPUT generated.stamp BYPRODUCTS ${outputs} DEPENDS ${inputs}
        COMMAND ${driver} --out ${ESK_GENERATED}
        COMMAND ${CMAKE_COMMAND} -E touch generated.stamp VERBATIM)
    add_custom_target(esk_generated DEPENDS generated.stamp)
    add_dependencies(esk_flags esk_generated)
endfunction()

# llhttp: the library where the distribution has one, else the C sources that the package
# node-llhttp ships, compiled in strict mode (the default takes "X : b" and chunks without CRLF).
function(esk_find_llhttp)
    if(TARGET esk_llhttp)
        return()
    endif()
    find_path(LLHTTP_INCLUDE llhttp.h PATHS /usr/share/include/llhttp REQUIRED)
    find_library(LLHTTP_LIBRARY llhttp)
    if(LLHTTP_LIBRARY)
        add_library(esk_llhttp INTERFACE)
        target_link_libraries(esk_llhttp INTERFACE ${LLHTTP_LIBRARY})
        target_include_directories(esk_llhttp SYSTEM INTERFACE ${LLHTTP_INCLUDE})
        return()
    endif()
    file(GLOB sources /usr/share/llhttp/*.c)
    if(NOT sources)
        message(FATAL_ERROR "llhttp not found: install libllhttp-dev, or else node-llhttp")
    endif()
    add_library(esk_llhttp STATIC ${sources})
    target_compile_definitions(esk_llhttp PUBLIC LLHTTP_STRICT_MODE=1)
    target_include_directories(esk_llhttp SYSTEM PUBLIC ${LLHTTP_INCLUDE})
    target_compile_options(esk_llhttp PRIVATE -O2 -w)
endfunction()

# The packages of RE2, its Abseil and libunistring have other names in each release of Debian and
# Ubuntu. They are linked statically, so that one .deb installs on all of them.
pkg_check_modules(ESK_RE2 REQUIRED re2)
list(FILTER ESK_RE2_STATIC_LIBRARIES INCLUDE REGEX "^(re2|absl_)")
list(REMOVE_DUPLICATES ESK_RE2_STATIC_LIBRARIES)
set(ESK_LINK_re2 -Wl,--start-group)
foreach(name ${ESK_RE2_STATIC_LIBRARIES})
    find_library(ESK_ARCHIVE_${name} NAMES lib${name}.a ${name} REQUIRED)
    string(APPEND ESK_LINK_re2 ,${ESK_ARCHIVE_${name}})
endforeach()
string(APPEND ESK_LINK_re2 ,--end-group)
find_library(ESK_LINK_unistring NAMES libunistring.a unistring REQUIRED)
# Debian's expat calls a function of glibc 2.36, but the tarball and the wheel run on 2.34.
find_library(ESK_ARCHIVE_expat NAMES libexpat.a expat REQUIRED)
set(ESK_LINK_expat -Wl,--wrap=arc4random_buf ${ESK_ARCHIVE_expat})

function(esk_system_libraries target visibility names)
    foreach(name ${names})
        if(name STREQUAL llhttp)
            esk_find_llhttp()
            target_link_libraries(${target} ${visibility} esk_llhttp)
        elseif(DEFINED ESK_LINK_${name})
            target_link_libraries(${target} ${visibility} ${ESK_LINK_${name}})
        else()
            target_link_libraries(${target} ${visibility} ${name})
        endif()
    endforeach()
endfunction()

# The files of a library that match a pattern: those in its folder, and in subfolders that are not
# libraries of their own.
function(esk_folder_files folder pattern result)
    file(GLOB_RECURSE files CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/src/${folder}/${pattern})
    foreach(other ${ESK_FOLDERS})
        if(other MATCHES "^${folder}/")
            list(FILTER files EXCLUDE REGEX "/src/${other}/")
        endif()
    endforeach()
    set(${result} ${files} PARENT_SCOPE)
endfunction()

# The sources of a library, with the generated ones and without tests or a program's main file.
function(esk_folder_sources folder result)
    string(REPLACE "/" "_" id ${folder})
    esk_folder_files(${folder} *.c sources)
    esk_folder_files(${folder} *.cc cxx_sources)
    list(FILTER sources EXCLUDE REGEX "_(test|main)\\.c$")
    get_property(generated GLOBAL PROPERTY ESK_GENERATED_${id})
    set(${result} ${sources} ${cxx_sources} ${generated} PARENT_SCOPE)
endfunction()

set(ESK_LIBRARIES "" CACHE INTERNAL "") # all of esk_library, for programs that use any of them

# esk_library(a/b "folders it uses" "system libraries") makes esk_a_b; of an empty folder, too.
function(esk_library folder deps system)
    string(REPLACE "/" "_" id ${folder})
    esk_folder_sources(${folder} sources)
    if(sources)
        add_library(esk_${id} STATIC ${sources})
        add_dependencies(esk_${id} esk_generated)
        # The linker needs several passes over folders that may include each other.
        set_target_properties(esk_${id} PROPERTIES LINK_INTERFACE_MULTIPLICITY 3)
        set(visibility PUBLIC)
    else()
        add_library(esk_${id} INTERFACE)
        set(visibility INTERFACE)
    endif()
    target_link_libraries(esk_${id} ${visibility} esk_flags)
    foreach(dep ${deps})
        string(REPLACE "/" "_" dep ${dep})
        target_link_libraries(esk_${id} ${visibility} esk_${dep})
    endforeach()
    esk_system_libraries(esk_${id} ${visibility} "${system}")
    set(ESK_LIBRARIES esk_${id} ${ESK_LIBRARIES} CACHE INTERNAL "")
endfunction()

# Every build looks up the commit, and compiles it if it has changed.
add_custom_target(esk_commit_lookup BYPRODUCTS commit.c COMMENT "Looking up the commit" VERBATIM
    COMMAND ${CMAKE_COMMAND} -DOUTPUT=commit.c -P ${CMAKE_SOURCE_DIR}/cmake/commit.cmake)
add_library(esk_commit OBJECT ${CMAKE_BINARY_DIR}/commit.c)

# The folder from which the Python tests start the programs. In a cross build, it holds scripts that
# start the emulator.
set(ESK_TESTED_PROGRAMS ${CMAKE_BINARY_DIR})
if(CMAKE_CROSSCOMPILING_EMULATOR)
    string(APPEND ESK_TESTED_PROGRAMS /emulated)
    list(JOIN CMAKE_CROSSCOMPILING_EMULATOR "' '" emulator)
    foreach(name esker esk)
        file(GENERATE OUTPUT ${ESK_TESTED_PROGRAMS}/${name}
            CONTENT "#!/bin/sh\nexec '${emulator}' '${CMAKE_BINARY_DIR}/${name}' \"$@\"\n"
            FILE_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)
    endforeach()
endif()

# A program's folder holds NAME_main.c; its other sources become the library esk_NAME.
function(esk_program name deps system)
    esk_library(${name} "${deps}" "${system}")
    list(REMOVE_ITEM ESK_LIBRARIES esk_${name})
    set(ESK_LIBRARIES ${ESK_LIBRARIES} CACHE INTERNAL "")
    add_executable(${name} ${CMAKE_SOURCE_DIR}/src/${name}/${name}_main.c)
    add_dependencies(${name} esk_generated)
    target_link_libraries(${name} PRIVATE esk_commit esk_${name})
    set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
    if(ESK_SANITIZE MATCHES address AND CMAKE_C_COMPILER_ID STREQUAL GNU)
        # The tests start thousands of processes, which then need not relocate the sanitizers' data.
        target_link_options(${name} PRIVATE -no-pie -static-libasan -static-libubsan)
    endif()
    if(NOT name STREQUAL kafka_tools) # Only packaging/kafka_image.py ships that one.
        install(TARGETS ${name} RUNTIME DESTINATION bin)
    endif()
endfunction()

# Defines the libraries and programs of definitions/layers.toml, and lists them in ESK_FOLDERS.
macro(esk_libraries)
    set(inputs ${CMAKE_SOURCE_DIR}/tools/generate_libraries.py
        ${CMAKE_SOURCE_DIR}/definitions/layers.toml)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${inputs})
    execute_process(COMMAND ${Python3_EXECUTABLE} -B ${inputs} OUTPUT_VARIABLE calls
        COMMAND_ERROR_IS_FATAL ANY)
    cmake_language(EVAL CODE "${calls}")
endmacro()

# The tests' own code runs briefly, so it is built for a short build: without optimization, and with
# the faster linker if the system has it. The libraries under test are those of the programs.
include(CheckLinkerFlag)
check_linker_flag(C -fuse-ld=gold ESK_HAS_GOLD)
function(esk_build_quickly target)
    target_compile_options(${target} PRIVATE -O0 -U_FORTIFY_SOURCE
        $<$<C_COMPILER_ID:GNU>:-Wno-format-truncation>)
    if(ESK_HAS_GOLD AND NOT CMAKE_CROSSCOMPILING)
        target_link_options(${target} PRIVATE -fuse-ld=gold)
    endif()
endfunction()

# The fixtures and fakes of tests/support, which tests include as "support/SUBJECT/NAME.h". The
# library links none of the product's libraries, because its fakes replace parts of them. A
# program therefore lists it before them.
function(esk_test_support)
    file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/support/*.c)
    add_library(esk_test_support STATIC ${sources})
    add_dependencies(esk_test_support esk_generated)
    target_include_directories(esk_test_support PUBLIC ${CMAKE_SOURCE_DIR}/tests)
    target_link_libraries(esk_test_support PUBLIC esk_flags)
endfunction()

# src/a/b/x_test.c becomes the program a_b_x_test, which ctest knows as a.b.x.
function(esk_tests)
    foreach(folder ${ESK_FOLDERS})
        string(REPLACE "/" "_" id ${folder})
        esk_folder_files(${folder} *_test.c tests)
        foreach(test ${tests})
            file(RELATIVE_PATH subject ${CMAKE_SOURCE_DIR}/src ${test})
            string(REGEX REPLACE "_test\\.c$" "" subject ${subject})
            string(REPLACE "/" "_" program ${subject}_test)
            string(REPLACE "/" "." name ${subject})
            add_executable(${program} ${test})
            add_dependencies(${program} esk_generated)
            esk_build_quickly(${program})
            target_link_libraries(${program} PRIVATE esk_test_support esk_${id} cmocka)
            if(folder STREQUAL server/http)
                # The fake broker's functions come first and replace the real ones, so a route that
                # these tests never call needs no fake.
                target_link_options(${program} PRIVATE LINKER:--allow-multiple-definition)
            endif()
            set_target_properties(${program} PROPERTIES
                RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
            add_test(NAME ${name} COMMAND ${program} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
            esk_schedule(${name} 300 unit)
        endforeach()
    endforeach()
endfunction()

# Every tests/KIND/x_test.py becomes the CTest entry KIND.x, and tools/tests likewise. The markers
# of its cases are known only to pytest, so the entries are listed during the build. CMake would run
# the target Python3::Interpreter under the emulator of a cross build, so the command names a path.
function(esk_pytests)
    set(ESK_PYTEST_ENVIRONMENT ESKER_BINARY=${ESK_TESTED_PROGRAMS}/esker
        ESK_BINARY=${ESK_TESTED_PROGRAMS}/esk ESKER_BUILD=${CMAKE_BINARY_DIR}
        PYTHONPYCACHEPREFIX=${CMAKE_BINARY_DIR}/bytecode PYTHONDONTWRITEBYTECODE=)
    file(GLOB folders CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/*/*_test.py
        ${CMAKE_SOURCE_DIR}/tools/tests/*_test.py)
    list(TRANSFORM folders REPLACE "/[^/]+$" "")
    list(REMOVE_DUPLICATES folders)
    set(script ${CMAKE_SOURCE_DIR}/tools/list_pytests.py)
    foreach(folder ${folders})
        file(GLOB files ${folder}/*.py)
        get_filename_component(name ${folder} NAME)
        set(list ${CMAKE_BINARY_DIR}/pytests_${name}.cmake)
        add_custom_command(OUTPUT ${list}
            COMMAND ${CMAKE_COMMAND} -E env ${ESK_PYTEST_ENVIRONMENT} ${Python3_EXECUTABLE}
                ${script} ${folder} ${list} $<BOOL:${ESK_TEST_HOOKS}>
            DEPENDS ${script} ${files} COMMENT "Listing the tests in ${folder}" VERBATIM)
        list(APPEND ESK_PYTEST_LISTS ${list})
    endforeach()
    add_custom_target(pytests ALL DEPENDS ${ESK_PYTEST_LISTS})
    add_dependencies(pytests esker esk) # Some test files examine the programs when they are loaded.
    file(CONFIGURE OUTPUT python.txt CONTENT "${Python3_EXECUTABLE}\n") # for tools/run_tests.sh
    configure_file(${CMAKE_SOURCE_DIR}/cmake/pytests.cmake.in pytests.cmake @ONLY)
    set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${CMAKE_BINARY_DIR}/pytests.cmake)
endfunction()
