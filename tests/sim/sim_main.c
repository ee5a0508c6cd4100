/* SPDX-License-Identifier: Apache-2.0 */
/* The program esk_sim, which runs seeds of the simulation or checks that they detect mutations. */
#include "run.h"

#include <getopt.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SEEDS_DEFAULT 2000

static const char *const usage =
    "esk_sim [--scenario broker|journal|transactions|tier|group|cluster|clocks|witness|impaired|\n"
    "        full|bursts|caching] [--first S] [--jobs J] and one of\n"
    "  --seeds N       runs N seeds (2000); from 2000 on every state must be reached\n"
    "  --seed S        runs one seed; --trace prints what happens\n"
    "  --twice N       runs N seeds twice and compares the hashes of all that happened\n"
    "  --mutations N   with each broken rule, or the one named, some seed of N must fail\n"
    "  --mutation NAME breaks one rule in what is run\n";

#define TEXT_OF(name, text) #name,
static const char *const mutation_names[] = {"NONE", ESK_ALL_MUTATIONS(TEXT_OF)};
static const char *const reached_names[] = {ESK_ALL_REACHED(TEXT_OF)};
static const char *const count_names[] = {
    "FAULT_READ",
    "FAULT_WRITE",
    "FAULT_WRITE_NO_SPACE",
    "FAULT_WRITE_SHORT",
    "FAULT_SYNC",
    "FAULT_SYNC_NO_SPACE",
    "FAULT_WRITE_BACK",
    "FAULT_FOLDER",
    "FAULT_STALL",
    "FAULT_CLOCK_STEP",
    "FAULT_DISK_FULL",
    "FAULT_DISK_ROOM",
    "FAULT_DESCRIPTOR",
    "POWER_LOSS",
    "PROCESS_DEATH",
    "CLEAN_STOP",
    "TORN",
    "ERROR_TOLD",
    "ERROR_UNTOLD",
    "MAIL_OVERTOOK",
    "NO_ROOM",
};
static_assert(countof(count_names) == SIM_COUNT_COUNT, "a name for each");

struct scenario {
    const char *name;
    sim_scenario run;
    const enum esk_reached *reaches;
    size_t reach_count;
    const enum esk_mutation *notices;
    size_t notice_count;
    bool meets_all_faults; /* The scenario must encounter every kind of fault in world.h. */
};

static const enum esk_reached journal_reaches[] = {
    ESK_REACHED_TWO_WRITES_OUT,       ESK_REACHED_LATER_WRITE_FIRST,
    ESK_REACHED_JOURNAL_ROLL,         ESK_REACHED_JOURNAL_UNPREPARED,
    ESK_REACHED_JOURNAL_RECYCLE,      ESK_REACHED_JOURNAL_CARRY,
    ESK_REACHED_JOURNAL_CUT,          ESK_REACHED_JOURNAL_DAMAGE,
    ESK_REACHED_JOURNAL_BUFFERED,     ESK_REACHED_JOURNAL_EMPTY_FRAME,
    ESK_REACHED_JOURNAL_FULL,         ESK_REACHED_JOURNAL_FAILED,
    ESK_REACHED_JOURNAL_NO_SPACE,     ESK_REACHED_RELAXED_FLUSH,
    ESK_REACHED_JOURNAL_WRITE_AGAIN,  ESK_REACHED_JOURNAL_END_GIVEN,
    ESK_REACHED_JOURNAL_ERASE,        ESK_REACHED_JOURNAL_UNFILLED_LEFT,
    ESK_REACHED_JOURNAL_MODE_CHANGED, ESK_REACHED_JOURNAL_COMPRESSED,
};
static const enum esk_mutation journal_notices[] = {
    ESK_MUTATION_ANSWER_BEFORE_DURABLE, ESK_MUTATION_LATER_BEFORE_EARLIER,
    ESK_MUTATION_FAILED_SYNC_TOLD_ONCE, ESK_MUTATION_NO_GENERATION,
    ESK_MUTATION_RECOVER_FROM_CACHE,    ESK_MUTATION_NO_CRC_CHECK,
    ESK_MUTATION_TORN_TAIL_NOT_CUT,     ESK_MUTATION_DAMAGE_AS_TORN_TAIL,
    ESK_MUTATION_RECYCLE_BEFORE_SYNC,   ESK_MUTATION_NO_FOLDER_SYNC,
    ESK_MUTATION_DIRECT_AFTER_UNSYNCED,
};
static const enum esk_reached tier_states[] = {ESK_TIER_REACHED_TABLE(ESK_REACHED_NAME)};
static const enum esk_mutation tier_mutations[] = {ESK_TIER_MUTATION_TABLE(ESK_MUTATION_NAME)};
static const enum esk_reached witness_reaches[] = {ESK_REACHED_OLDER_COPY};
static const enum esk_mutation witness_notices[] = {ESK_WITNESS_MUTATION_TABLE(ESK_MUTATION_NAME)};
static const enum esk_reached impaired_reaches[] = {ESK_REACHED_HAND_OVER};
static const enum esk_mutation impaired_notices[] = {
    ESK_IMPAIRED_MUTATION_TABLE(ESK_MUTATION_NAME)};
static const enum esk_reached full_reaches[] = {ESK_REACHED_FOLLOWER_FULL};
static const enum esk_mutation full_notices[] = {ESK_MUTATION_FULL_FOLLOWER_KEEPS_ALL,
                                                 ESK_FULL_MUTATION_TABLE(ESK_MUTATION_NAME)};
static const enum esk_reached burst_reaches[] = {ESK_REACHED_FOLLOWER_FULL};
static const enum esk_mutation burst_notices[] = {ESK_BURST_MUTATION_TABLE(ESK_MUTATION_NAME)};
static const enum esk_reached caching_reaches[] = {ESK_CACHING_REACHED_TABLE(ESK_REACHED_NAME)};
static const enum esk_mutation caching_notices[] = {ESK_CACHING_MUTATION_TABLE(ESK_MUTATION_NAME)};
static const enum esk_reached clock_reaches[] = {ESK_REACHED_RETENTION};
static const enum esk_mutation clock_notices[] = {ESK_CLOCK_MUTATION_TABLE(ESK_MUTATION_NAME)};
static const enum esk_reached group_reaches[] = {
    ESK_REACHED_ENTRIES_REPLACED, ESK_REACHED_JOINT_CONFIGURATION, ESK_REACHED_GROUP_GETS_PEERS};
static const enum esk_mutation group_notices[] = {ESK_GROUP_MUTATION_TABLE(ESK_MUTATION_NAME)};
static const enum esk_reached transactions_reaches[] = {
    ESK_REACHED_COMPACTION,
    ESK_REACHED_RETENTION,
    ESK_REACHED_REPLAY_REFERENCE,
    ESK_REACHED_PRODUCERS_SNAPSHOT_USED,
};
static const enum esk_mutation transactions_notices[] = {
    ESK_MUTATION_STABLE_IS_END,
    ESK_MUTATION_BATCH_BEHIND_MARKER,
    ESK_MUTATION_OPEN_NOT_IN_SNAPSHOT,
    ESK_MUTATION_ABORTED_NOT_IN_SNAPSHOT,
    ESK_MUTATION_ABORTED_COUNTS_AS_NEWEST,
    ESK_MUTATION_COMPACTION_BEYOND_STABLE,
    ESK_MUTATION_MARKERS_NOT_RESUMED,
    ESK_MUTATION_STAGED_NOT_IN_SNAPSHOT,
    ESK_MUTATION_ABORT_KEEPS_EPOCH,
    ESK_MUTATION_MARKER_TWICE,
    ESK_MUTATION_DECISION_NOT_DURABLE,
};
static const enum esk_reached broker_reaches[] = {ESK_REACHED_TABLE(ESK_REACHED_NAME)};
static const enum esk_mutation broker_notices[] = {ESK_MUTATION_TABLE(ESK_MUTATION_NAME)};
static const enum esk_reached cluster_reaches[] = {ESK_CLUSTER_REACHED_TABLE(ESK_REACHED_NAME)};
static const enum esk_mutation cluster_notices[] = {
    ESK_REPLICA_MUTATION_TABLE(ESK_MUTATION_NAME) ESK_CLUSTER_MUTATION_TABLE(ESK_MUTATION_NAME)};

#define LIST(array) array, countof(array)
static const struct scenario scenarios[] = {
    {"journal", sim_journal_scenario, LIST(journal_reaches), LIST(journal_notices), true},
    {"transactions", sim_transactions_scenario, LIST(transactions_reaches),
     LIST(transactions_notices), false},
    {"tier", sim_tier_scenario, LIST(tier_states), LIST(tier_mutations), false},
    {"clocks", sim_clock_scenario, LIST(clock_reaches), LIST(clock_notices), false},
    {"group", sim_raft_scenario, LIST(group_reaches), LIST(group_notices), false},
    {"broker", sim_broker_scenario, LIST(broker_reaches), LIST(broker_notices), true},
    {"cluster", sim_cluster_scenario, LIST(cluster_reaches), LIST(cluster_notices), false},
    {"witness", sim_witness_scenario, LIST(witness_reaches), LIST(witness_notices), false},
    {"impaired", sim_impaired_scenario, LIST(impaired_reaches), LIST(impaired_notices), false},
    {"full", sim_full_scenario, LIST(full_reaches), LIST(full_notices), false},
    {"bursts", sim_burst_scenario, LIST(burst_reaches), LIST(burst_notices), false},
    {"caching", sim_caching_scenario, LIST(caching_reaches), LIST(caching_notices), false},
};
#define SCENARIO_COUNT countof(scenarios)

struct tally {
    uint64_t seeds, failures, points;
    uint64_t failed_seed;
    uint64_t hash;
    unsigned counts[SIM_COUNT_COUNT];
    unsigned reached[ESK_REACHED_COUNT];
    /* A failure is the goal, so the first failure ends the search and is not printed. */
    bool quiet;
    const char *scenario;
    char text[SIM_TEXT_BYTES];
};

static bool tally_add(void *context, uint64_t seed, const struct sim_result *result) {
    struct tally *tally = context;
    tally->seeds++;
    tally->points += result->points;
    tally->hash = sim_mix(tally->hash ^ result->hash);
    for (size_t i = 0; i < SIM_COUNT_COUNT; i++) {
        tally->counts[i] += result->counts[i];
    }
    for (size_t i = 0; i < ESK_REACHED_COUNT; i++) {
        tally->reached[i] += result->reached[i];
    }
    if (!result->failed) {
        return true;
    }
    tally->failures++;
    tally->failed_seed = seed;
    memcpy(tally->text, result->text, sizeof(tally->text));
    if (!tally->quiet) {
        printf("seed %llu: %s\n  again: esk_sim --scenario %s --seed %llu --trace\n",
               (unsigned long long)seed, result->text, tally->scenario, (unsigned long long)seed);
        fflush(stdout);
    }
    return !tally->quiet && tally->failures < 20;
}

static unsigned states_print(const struct tally *tally, const struct scenario *scenario) {
    unsigned missed = 0;
    for (size_t i = 0; i < SIM_COUNT_COUNT && scenario->meets_all_faults; i++) {
        printf("  %-24s %u\n", count_names[i], tally->counts[i]);
        missed += tally->counts[i] == 0;
    }
    for (size_t i = 0; i < scenario->reach_count; i++) {
        size_t which = scenario->reaches[i];
        printf("  %-24s %u\n", reached_names[which], tally->reached[which]);
        missed += tally->reached[which] == 0;
    }
    return missed;
}

static int run_seeds(const struct scenario *scenario, uint64_t first, uint64_t count,
                     unsigned jobs) {
    struct tally tally = {.scenario = scenario->name};
    sim_hashes = false;
    sim_run_seeds(scenario->run, first, count, jobs, tally_add, &tally);
    unsigned missed = states_print(&tally, scenario);
    printf("%s: %llu seeds, %llu failed, %llu calls of the platform\n", scenario->name,
           (unsigned long long)tally.seeds, (unsigned long long)tally.failures,
           (unsigned long long)tally.points);
    if (count >= SEEDS_DEFAULT && missed) {
        printf("%u states were never reached\n", missed);
        return 1;
    }
    return tally.failures ? 1 : 0;
}

static int run_twice(const struct scenario *scenario, uint64_t first, uint64_t count,
                     unsigned jobs) {
    struct tally tallies[2] = {{.scenario = scenario->name}, {.scenario = scenario->name}};
    for (int i = 0; i < 2; i++) {
        sim_run_seeds(scenario->run, first, count, jobs, tally_add, &tallies[i]);
    }
    printf("%s: hashes %016llx and %016llx\n", scenario->name, (unsigned long long)tallies[0].hash,
           (unsigned long long)tallies[1].hash);
    return tallies[0].hash == tallies[1].hash ? 0 : 1;
}

static bool can_notice(const struct scenario *scenario, unsigned mutation) {
    for (size_t i = 0; i < scenario->notice_count; i++) {
        if (scenario->notices[i] == mutation) {
            return true;
        }
    }
    return false;
}

static bool is_staged(unsigned mutation) {
    static const enum esk_mutation staged[] = {ESK_REPLICA_MUTATION_TABLE(ESK_MUTATION_NAME)};
    return mutation >= staged[0] && mutation < staged[0] + countof(staged);
}

/* Checks that each mutation is detected. If `named` is not nullptr, only that scenario's mutations
 * are tried. */
static int run_mutations(const struct scenario *named, uint64_t first, uint64_t count,
                         unsigned jobs) {
    int survivors = 0;
    sim_hashes = false;
    unsigned only = esk_mutation_active;
    for (unsigned m = ESK_MUTATION_NONE + 1; m < ESK_MUTATION_COUNT; m++) {
        if ((only != ESK_MUTATION_NONE ? m != only : is_staged(m)) ||
            (named && !can_notice(named, m))) {
            continue;
        }
        esk_mutation_active = (enum esk_mutation)m;
        bool found = false;
        for (size_t s = 0; s < SCENARIO_COUNT && !found; s++) {
            if (!can_notice(&scenarios[s], m)) {
                continue;
            }
            struct tally tally = {.quiet = true, .scenario = scenarios[s].name};
            sim_run_seeds(scenarios[s].run, first, count, jobs, tally_add, &tally);
            found = tally.failures > 0;
            if (found) {
                printf("%-30s %s seed %llu: %s\n", mutation_names[m], scenarios[s].name,
                       (unsigned long long)tally.failed_seed, tally.text);
            }
        }
        if (!found) {
            printf("%-30s SURVIVES\n", mutation_names[m]);
            survivors++;
        }
        fflush(stdout);
    }
    return survivors ? 1 : 0;
}

static int run_seed(const struct scenario *scenario, uint64_t seed, bool trace) {
    static struct sim_result result;
    setvbuf(stdout, nullptr, _IOLBF, 0); /* An assertion may abort the process. */
    sim_run_seed(scenario->run, seed, trace, &result);
    printf("seed %llu: %s, %llu calls of the platform, hash %016llx\n", (unsigned long long)seed,
           result.failed ? result.text : "ok", (unsigned long long)result.points,
           (unsigned long long)result.hash);
    return result.failed ? 1 : 0;
}

static const struct scenario *scenario_of(const char *name) {
    for (size_t i = 0; i < SCENARIO_COUNT; i++) {
        if (strcmp(scenarios[i].name, name) == 0) {
            return &scenarios[i];
        }
    }
    return nullptr;
}

static bool mutation_set(const char *name) {
    for (unsigned m = 0; m < ESK_MUTATION_COUNT; m++) {
        if (strcmp(mutation_names[m], name) == 0) {
            esk_mutation_active = (enum esk_mutation)m;
            return true;
        }
    }
    return false;
}

int main(int argc, char **argv) {
    static const struct option options[] = {
        {"seeds", required_argument, nullptr, 'n'},
        {"seed", required_argument, nullptr, 's'},
        {"first", required_argument, nullptr, 'f'},
        {"jobs", required_argument, nullptr, 'j'},
        {"twice", required_argument, nullptr, 't'},
        {"mutations", required_argument, nullptr, 'm'},
        {"mutation", required_argument, nullptr, 'b'},
        {"scenario", required_argument, nullptr, 'c'},
        {"trace", no_argument, nullptr, 'v'},
        {"help", no_argument, nullptr, 'h'},
        {0},
    };
    uint64_t first = 1, count = SEEDS_DEFAULT, seed = 0;
    unsigned jobs = (unsigned)sysconf(_SC_NPROCESSORS_ONLN);
    bool trace = false;
    int mode = 'n', option;
    const struct scenario *named = nullptr;
    while ((option = getopt_long(argc, argv, "", options, nullptr)) != -1) {
        uint64_t number = optarg ? strtoull(optarg, nullptr, 10) : 0;
        if (option == 'n' || option == 't' || option == 'm') {
            mode = option;
            count = number;
        } else if (option == 's') {
            mode = option;
            seed = number;
        } else if (option == 'f') {
            first = number;
        } else if (option == 'j') {
            jobs = (unsigned)number;
        } else if (option == 'v') {
            trace = true;
        } else if (option == 'h') {
            fputs(usage, stdout);
            return 0;
        } else if (!(option == 'b' && mutation_set(optarg)) &&
                   !(option == 'c' && (named = scenario_of(optarg)))) {
            fputs(usage, stderr);
            return 2;
        }
    }
    const struct scenario *scenario = named ? named : scenario_of("broker");
    switch (mode) {
    case 's':
        return run_seed(scenario, seed, trace);
    case 't':
        return run_twice(scenario, first, count, jobs);
    case 'm':
        return run_mutations(named, first, count, jobs);
    default:
        return run_seeds(scenario, first, count, jobs);
    }
}
