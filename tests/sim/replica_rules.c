/* SPDX-License-Identifier: Apache-2.0 */
/* Runs mutation tests on the rules of replication. The tests in
 * src/partition/shard/replicas*_test.c stage the order of events that each rule exists for, and two
 * tests in src/broker/cluster cover rules that need no cluster. The tests must pass unmodified, and
 * must fail when any one rule is broken. */
#include "base/mutation.h"

#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

int replicas_main(void);
int replicas_election_main(void);
int replicas_disk_main(void);
int replicas_repair_main(void);
int replicas_loss_main(void);
int replicas_caching_main(void);
int replica_inventory_main(void);
int stall_detector_main(void);

#define TEXT_OF(name, text) #name,
static const char *const names[] = {"NONE", ESK_ALL_MUTATIONS(TEXT_OF)};

static const enum esk_mutation rules[] = {ESK_REPLICA_MUTATION_TABLE(ESK_MUTATION_NAME)};

static bool tests_pass_with(enum esk_mutation mutation) {
    int status = 0;
    pid_t child = fork();
    if (child == 0) {
        esk_mutation_active = mutation;
        setenv("CMOCKA_TEST_ABORT", "1", 1);
        setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        _exit(replica_inventory_main() != 0 || stall_detector_main() != 0 ||
              replicas_caching_main() != 0 || replicas_loss_main() != 0 ||
              replicas_repair_main() != 0 || replicas_disk_main() != 0 || replicas_main() != 0 ||
              replicas_election_main() != 0);
    }
    if (child < 0 || waitpid(child, &status, 0) != child) {
        perror("run the tests");
        exit(2);
    }
    return status == 0;
}

/* An argument names the only mutation to try. */
int main(int argc, char **argv) {
    bool is_sound = argc > 1 || tests_pass_with(ESK_MUTATION_NONE);
    size_t tried = 0;
    for (size_t i = 0; i < countof(rules); i++) {
        if (argc > 1 && strcmp(argv[1], names[rules[i]]) != 0) {
            continue;
        }
        tried++;
        if (tests_pass_with(rules[i])) {
            fprintf(stderr, "%s SURVIVES\n", names[rules[i]]);
            is_sound = false;
        }
    }
    if (tried == 0) {
        fprintf(stderr, "%s is no mutation of a replica rule\n", argv[1]);
        return 2;
    }
    return is_sound ? 0 : 1;
}
