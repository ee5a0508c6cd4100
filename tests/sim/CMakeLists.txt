# SPDX-License-Identifier: Apache-2.0
# The simulation: the layers from base to broker, over a platform whose clock, threads and disk come
# from one seed.

# This level shortens the build, and a run spends most of its time outside of this code.
add_compile_options(-O1)

# The sources that use the macros of base/mutation.h are compiled a second time, with the macros on.
# A program links these objects first, so the linker takes only the others from the libraries. CMake
# lists the sources again when a table of mutations changes.
execute_process(COMMAND grep -rlE "ESK_(MUTATED|REACHED)" --include=*.c --exclude=*_test.c
    ${CMAKE_SOURCE_DIR}/src OUTPUT_VARIABLE mutated COMMAND_ERROR_IS_FATAL ANY)
string(REGEX MATCHALL "[^\n]+" mutated "${mutated}")
list(SORT mutated)
file(GLOB tables ${CMAKE_SOURCE_DIR}/src/base/mutation*.h)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${tables})
add_library(sim_broker OBJECT EXCLUDE_FROM_ALL ${mutated})
target_compile_definitions(sim_broker PRIVATE ESK_MUTATIONS=1)
target_link_libraries(sim_broker PUBLIC esk_broker)

set(platform copy.c coroutine.c executor.c files.c folders.c heap.c image.c image_crash.c mutation.c
    network.c world.c)
add_library(sim_platform STATIC ${platform})
target_compile_definitions(sim_platform PUBLIC ESK_MUTATIONS=1)
target_include_directories(sim_platform PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(sim_platform PUBLIC esk_model esk_platform esk_observe)

file(GLOB scenarios RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS *.c)
list(REMOVE_ITEM scenarios ${platform} replica_rules.c)
list(FILTER scenarios EXCLUDE REGEX "_test\\.c$")
add_executable(esk_sim ${scenarios})
target_link_libraries(esk_sim PRIVATE sim_platform sim_broker)
set_target_properties(esk_sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/sim)

foreach(test image_test world_test)
    add_executable(sim_${test} ${test}.c)
    target_link_libraries(sim_${test} PRIVATE sim_platform cmocka)
    set_target_properties(sim_${test} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/sim)
    string(REGEX REPLACE "_test$" "" subject ${test})
    add_test(NAME sim.${subject} COMMAND sim_${test})
    # A simulated disk lasts as long as the process, so these leave theirs to its end.
    set_tests_properties(sim.${subject} PROPERTIES TIMEOUT 120 LABELS unit
        ENVIRONMENT ASAN_OPTIONS=detect_leaks=0)
endforeach()

add_executable(sim_replica_rules replica_rules.c mutation.c)
foreach(path partition/shard/replicas partition/shard/replicas_election
        partition/shard/replicas_disk partition/shard/replicas_repair partition/shard/replicas_loss
        partition/shard/replicas_caching
        broker/cluster/integrity/replica_inventory broker/cluster/health/stall_detector)
    get_filename_component(test ${path} NAME)
    set(source ${CMAKE_SOURCE_DIR}/src/${path}_test.c)
    set_source_files_properties(${source} PROPERTIES
        COMPILE_DEFINITIONS main=${test}_main COMPILE_OPTIONS -Wno-missing-prototypes)
    target_sources(sim_replica_rules PRIVATE ${source})
endforeach()
target_compile_definitions(sim_replica_rules PRIVATE ESK_MUTATIONS=1)
target_link_libraries(sim_replica_rules PRIVATE esk_test_support sim_broker cmocka)
esk_build_quickly(sim_replica_rules)
add_test(NAME sim.replica_rules COMMAND sim_replica_rules)
esk_schedule(sim.replica_rules 900 sim slow)
add_test(NAME sim.mutations COMMAND esk_sim --mutations 4000)
esk_schedule(sim.mutations 1800 sim slow)

# sim.NAME runs few seeds on one core, and sim.NAME.slow runs many.
function(sim_test name scenario option few many)
    add_test(NAME sim.${name} COMMAND esk_sim --scenario ${scenario} ${option} ${few} --jobs 1)
    add_test(NAME sim.${name}.slow COMMAND esk_sim --scenario ${scenario} ${option} ${many})
    esk_schedule(sim.${name} 300 sim)
    esk_schedule(sim.${name}.slow 1800 sim)
endfunction()

sim_test(seeds broker --seeds 100 2000)
sim_test(same_seed_same_run broker --twice 5 50)
sim_test(journal_seeds journal --seeds 100 2000)
sim_test(group_seeds group --seeds 100 1000)
sim_test(cluster_seeds cluster --seeds 15 100)
sim_test(cluster_twice cluster --twice 1 3)
sim_test(transactions transactions --seeds 30 200)
sim_test(tier_seeds tier --seeds 15 60)
sim_test(clock_seeds clocks --seeds 6 30)
sim_test(witness_seeds witness --seeds 3 10)
sim_test(impaired_seeds impaired --seeds 2 60)
sim_test(full_seeds full --seeds 2 60)
sim_test(burst_seeds bursts --seeds 6 100)
sim_test(caching_seeds caching --seeds 8 50)

# No test runs these under a sanitizer or an emulator.
if(ESK_SANITIZE OR CMAKE_CROSSCOMPILING)
    set_target_properties(esk_sim sim_replica_rules PROPERTIES EXCLUDE_FROM_ALL TRUE)
endif()
