# SPDX-License-Identifier: Apache-2.0
# What is installed beside programs, library and manual pages. The documents keep their places, so
# that the links between them hold.
install(DIRECTORY docs examples monitoring DESTINATION share/doc/esker USE_SOURCE_PERMISSIONS
    COMPONENT manual PATTERN __pycache__ EXCLUDE)
install(DIRECTORY packaging/helm DESTINATION share/doc/esker/packaging COMPONENT manual)
foreach(file README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md LICENSE bench/README.md
        bench/peers/README.md bench/results.json clients/rust/examples/invoices.rs
        definitions/entries.toml definitions/openapi/README.md packaging/compose.yaml
        packaging/esker.conf packaging/esker.service src/README.md tests/interop/README.md
        tests/promises.md tests/sim/README.md console/README.md)
    get_filename_component(folder share/doc/esker/${file} DIRECTORY)
    install(FILES ${file} DESTINATION ${folder} COMPONENT manual)
endforeach()

# packaging/installation.py reads the build's architecture and sysroot from this file.
file(CONFIGURE OUTPUT target.txt CONTENT "${CMAKE_LIBRARY_ARCHITECTURE}\n${CMAKE_SYSROOT}\n")
# The manual pages and the completion of both programs.
foreach(folder man bash-completion zsh fish)
    install(DIRECTORY ${ESK_GENERATED}/share/${folder} DESTINATION share)
endforeach()
