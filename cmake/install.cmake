# SPDX-License-Identifier: Apache-2.0
# What is installed beside programs, library and manual pages. The documents keep their places, so
# that the links between them hold.
install(FILES README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md LICENSE
        DESTINATION share/doc/esker)
install(DIRECTORY docs examples monitoring DESTINATION share/doc/esker USE_SOURCE_PERMISSIONS
    PATTERN __pycache__ EXCLUDE)
install(FILES packaging/esker.conf packaging/esker.service packaging/compose.yaml
        DESTINATION share/doc/esker/packaging)
install(DIRECTORY packaging/helm DESTINATION share/doc/esker/packaging)
foreach(folder bench src tests/interop tests/sim)
    install(FILES ${folder}/README.md DESTINATION share/doc/esker/${folder})
endforeach()

# packaging/installation.py reads the build's architecture and sysroot from this file.
file(CONFIGURE OUTPUT target.txt CONTENT "${CMAKE_LIBRARY_ARCHITECTURE}\n${CMAKE_SYSROOT}\n")
