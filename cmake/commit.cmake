# SPDX-License-Identifier: Apache-2.0
# Usage: cmake -DOUTPUT=FILE -P commit.cmake
# Writes the definition of esk_git_commit (base/version.h). FILE is touched only if it changes.
cmake_minimum_required(VERSION 4.4)

# Without --git-dir, a tree without .git would get the commit of a repository around it.
execute_process(COMMAND git --git-dir=${CMAKE_CURRENT_LIST_DIR}/../.git rev-parse --verify HEAD
    OUTPUT_VARIABLE commit ERROR_QUIET)
if(NOT commit)
    set(commit "$Format:%H$") # `git archive` fills this in.
endif()
string(SUBSTRING "${commit}" 0 12 commit)
if(NOT commit MATCHES "^[0-9a-f]+$")
    set(commit unknown)
endif()
file(CONFIGURE OUTPUT ${OUTPUT} CONTENT "const char esk_git_commit[] = \"${commit}\";\n")
