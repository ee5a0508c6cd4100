# SPDX-License-Identifier: Apache-2.0
# The options of OpenSSF's "Compiler Options Hardening Guide for C and C++", except for these:
# - With -z nodlopen, other languages could not load libesker.
# - _GLIBCXX_ASSERTIONS needs a newer libstdc++ than RHEL 9 has.
# - -ftrivial-auto-var-init would clear large buffers on the stack for every request, and would hide
#   uninitialized variables from Valgrind.
# tests/further/portability_test.py looks for the defences in the packaged files.

target_compile_options(esk_flags INTERFACE -Wformat=2 -Wno-format-nonliteral
    $<$<C_COMPILER_ID:GNU>:-Wtrampolines -Wbidi-chars=any>)

# Since GCC 15, `{0}` clears only a union's first member, and no padding, without this option.
add_compile_options($<$<C_COMPILER_ID:GNU>:-fzero-init-padding-bits=all>)

# The sanitizers check the same accesses more exactly, and these options would hide some from them.
if(NOT ESK_SANITIZE)
    set(options -fstack-protector-strong -fstack-clash-protection -fno-delete-null-pointer-checks
        -fno-strict-overflow -fstrict-flex-arrays=3)
    if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
        list(APPEND options -fcf-protection=full)
    elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL aarch64)
        list(APPEND options -mbranch-protection=standard)
    endif()
    # The C library's checks work only in optimized code.
    string(TOUPPER ${CMAKE_BUILD_TYPE} type)
    if("${CMAKE_C_FLAGS} ${CMAKE_C_FLAGS_${type}}" MATCHES "-O[1-3s]")
        list(APPEND options "SHELL:-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3")
    endif()
    add_compile_options(${options}) # They also apply to llhttp, which does not use esk_flags.
endif()
add_link_options(LINKER:-z,relro,-z,now,-z,noexecstack)
