# SPDX-License-Identifier: Apache-2.0
# The simulation: the layers from base to broker, built a second time with the switches of
# base/mutation.h, over a platform whose clock, threads and disk come from one seed.

# A folder includes its subfolders, except the object store client, which the simulation replaces.
function(sim_library name folders libraries)
    set(all "")
    foreach(folder ${folders})
        foreach(part ${ESK_FOLDERS})
            if("${part}/" MATCHES "^${folder}/" AND NOT part MATCHES "store$")
                esk_folder_sources(${part} sources)
                list(APPEND all ${sources})
            endif()
        endforeach()
    endforeach()
    if(NOT all)
        add_library(${name} INTERFACE)
        target_link_libraries(${name} INTERFACE esk_flags ${libraries})
        return()
    endif()
    add_library(${name} STATIC EXCLUDE_FROM_ALL ${all})
    add_dependencies(${name} esk_generated)
    target_compile_definitions(${name} PRIVATE ESK_MUTATIONS=1)
    target_link_libraries(${name} PUBLIC esk_flags ${libraries})
endfunction()

sim_library(sim_base "base;model;platform;observe" "isal;xxhash;lz4;zstd;snappy;z")

set(platform copy.c coroutine.c executor.c files.c folders.c heap.c image.c image_crash.c mutation.c
    network.c world.c)
add_library(sim_platform STATIC ${platform})
target_compile_definitions(sim_platform PUBLIC ESK_MUTATIONS=1)
target_include_directories(sim_platform PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(sim_platform PUBLIC sim_base)

sim_library(sim_journal "journal;consensus" "sim_base;esk_raft")
sim_library(sim_schema "wire/json;schema" "sim_base;simdjson;pcre2-8")
set(partition producers log cleaning tier search recovery replication repair shard)
list(TRANSFORM partition PREPEND partition/)
sim_library(sim_partition "storage;tier;${partition}" sim_journal)
sim_library(sim_broker
    "wire/backup;wire/kafka;backup;transport;security;catalogue;transactions;queues;groups;broker"
    "sim_partition;sim_schema;gnutls")
# The ACLs need this part of src/identity, whose other parts use the network.
target_sources(sim_broker PRIVATE ${CMAKE_SOURCE_DIR}/src/identity/user_groups.c)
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
        broker/cluster/integrity/replica_inventory broker/cluster/health/stall_detector)
    get_filename_component(test ${path} NAME)
    set(source ${CMAKE_SOURCE_DIR}/src/${path}_test.c)
    set_source_files_properties(${source} PROPERTIES
        COMPILE_DEFINITIONS main=${test}_main COMPILE_OPTIONS -Wno-missing-prototypes)
    target_sources(sim_replica_rules PRIVATE ${source})
endforeach()
target_compile_definitions(sim_replica_rules PRIVATE ESK_MUTATIONS=1)
target_link_libraries(sim_replica_rules PRIVATE esk_test_support sim_broker cmocka)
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

# No test runs these under a sanitizer or an emulator, and they compile most sources a second time.
if(ESK_SANITIZE OR CMAKE_CROSSCOMPILING)
    set_target_properties(esk_sim sim_replica_rules PROPERTIES EXCLUDE_FROM_ALL TRUE)
endif()
