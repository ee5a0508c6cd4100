# SPDX-License-Identifier: Apache-2.0
# Which tests `./do test` runs, which are slow, and which start first.
# Both CMake and CTest read this file.

# The only Python tests of `./do test`. They cover the HTTP and binary page, the reference of
# Kafka's wire format, and most features. All others get the label `check`, for `./do check`.
set(ESK_FIRST_SCENARIOS http_api http_input keys quotas tls cors groups producers cleaning schemas
    raft metrics es01_protocol es01_records es01_keys client_library atlas_routes kafka_agreed
    readme transactions safe_queue redrive tail record_search acl_tools backup mirror
    erase esk_tool cluster_protocols oidc delayed_jobs system_libraries)
list(TRANSFORM ESK_FIRST_SCENARIOS PREPEND scenario.)
# These unit tests take the most CPU time, so they get that label too.
set(ESK_COSTLY_TESTS server.http.reservation partition.shard.replicas_election
    partition.shard.replicas_full partition.shard.producer_state journal.random)
# Python tests have the marker `slow` instead.
set(ESK_SLOW_TESTS bench.es01_http server.connection.tls)
# The longest tests start first, so that none of them runs alone at the end.
set(ESK_LONG_TESTS interop.clients crash.damage scenario.http_input scenario.recovery
    scenario.stored_cluster scenario.cluster scenario.producers scenario.esk_tls tools.check_style
    scenario.tier_folder scenario.lost_replica scenario.tls scenario.schemas.slow crash.kill.slow
    further.cluster_history further.kafka_compare further.kafka_frameworks further.packages
    further.mirror_kafka further.mirror_rehearsal further.rolling_restarts
    further.power_cut further.valgrind scenario.log_model scenario.programs scenario.incidents
    scenario.watermark scenario.tier_stores crash.copying_file_systems scenario.stored_features
    scenario.stored_mirror scenario.log_model.slow scenario.faults.hooks further.rust
    further.data_tools further.deployment further.openapi
    server.http.reservation storage.space.ballast
    sim.seeds.slow sim.journal_seeds.slow sim.mutations sim.replica_rules)

# Gives a test its time limit in seconds and its labels.
cmake_policy(PUSH)
cmake_policy(VERSION 4.4) # CTest has IN_LIST only on request.
function(esk_schedule name timeout_s)
    set(labels ${ARGN})
    if(name IN_LIST ESK_SLOW_TESTS OR name MATCHES "\\.slow$")
        list(APPEND labels slow)
    elseif(name MATCHES "\\.hooks$")
        list(APPEND labels hooks)
    elseif(name IN_LIST ESK_COSTLY_TESTS)
        list(APPEND labels check)
    endif()
    set_tests_properties(${name} PROPERTIES TIMEOUT ${timeout_s} LABELS "${labels}")
    if(name IN_LIST ESK_LONG_TESTS)
        set_tests_properties(${name} PROPERTIES COST 1000)
    elseif(NOT "unit" IN_LIST labels)
        set_tests_properties(${name} PROPERTIES COST 100)
    endif()
endfunction()
cmake_policy(POP)
