# SPDX-License-Identifier: Apache-2.0
# Stops the configuration if the compiler of a language is too old for Esker's sources.
function(esk_require_compiler language)
    set(id ${CMAKE_${language}_COMPILER_ID})
    set(version ${CMAKE_${language}_COMPILER_VERSION})
    if(NOT (id STREQUAL GNU AND version VERSION_GREATER_EQUAL 16) AND
       NOT (id STREQUAL Clang AND version VERSION_GREATER_EQUAL 22))
        message(FATAL_ERROR "Esker needs GCC 16 or clang 22, but ${CMAKE_${language}_COMPILER} is "
            "${id} ${version}. Set CC and CXX to newer compilers, or unset them and run ./do "
            "build, which installs GCC 16.")
    endif()
endfunction()
