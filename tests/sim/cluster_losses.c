/* SPDX-License-Identifier: Apache-2.0 */
/* Makes one node lose stored data: part of a journal or another file, or everything since a copy of
 * its disk was taken. A second node was down during the lost writes, so the two could form a
 * majority that lacks acknowledged records. The model detects it if they do. The final audit checks
 * that the damaged node was rebuilt. */
#include "cluster.h"

#include "base/time_units.h"
#include "journal/evidence_private.h"

#include <stdcountof.h>
#include <stdlib.h>

#define EVIDENCE_NS                                                                                \
    (1500 * ESK_NS_PER_MS) /* Ample time for evidence files and counters to catch up. */
#define START_NS (30 * ESK_NS_PER_S)
#define FILES_MAX 512

/* --- disks at rest --- */

static void make_durable(struct sim_inode *file) {
    for (size_t page = 0; page < file->page_count; page++) {
        sim_inode_write_back(file, page);
        sim_inode_flush(file, page);
    }
    sim_inode_flush_size(file);
}

static void copy_folder(struct sim_disk *disk, struct sim_inode *to, const struct sim_inode *from) {
    for (size_t i = 0; i < from->entries.count; i++) {
        const struct sim_entry *entry = &from->entries.items[i];
        struct sim_inode *copy = sim_inode_create(disk, entry->inode->is_folder);
        sim_folder_change(disk, to, &(struct sim_entry){entry->name, copy}, 1, false);
        if (copy->is_folder) {
            copy_folder(disk, copy, entry->inode);
        } else if (entry->inode->size > 0) {
            uint8_t *bytes = esk_alloc(entry->inode->size);
            sim_inode_read(entry->inode, bytes, 0, entry->inode->size);
            sim_inode_write(disk, copy, bytes, 0, entry->inode->size);
            make_durable(copy);
            free(bytes);
        }
    }
    sim_folder_flush(disk, to);
}

struct found_files {
    struct sim_inode *folders[FILES_MAX];
    struct sim_entry entries[FILES_MAX];
    size_t count;
};

static void find_files(struct sim_inode *folder, const char *suffix, struct found_files *found) {
    for (size_t i = 0; i < folder->entries.count && found->count < FILES_MAX; i++) {
        const struct sim_entry *entry = &folder->entries.items[i];
        const char *dot = strrchr(entry->name, '.');
        if (entry->inode->is_folder) {
            find_files(entry->inode, suffix, found);
        } else if (dot != nullptr && strcmp(dot, suffix) == 0) {
            found->folders[found->count] = folder;
            found->entries[found->count++] = *entry;
        }
    }
}

static void damage_file(struct cluster_node *node, struct sim_inode *folder,
                        struct sim_entry entry) {
    struct sim_disk *disk = &node->host->world.disk;
    struct sim_inode *file = entry.inode;
    uint64_t size = file->size, kept = sim_below(node->cluster->random, size + 1);
    uint64_t drawn = sim_below(node->cluster->random, 3);
    cluster_trace(node->cluster, entry.name, node, drawn == 0 ? 0 : kept);
    if (drawn == 0) {
        char *name = esk_text_copy(entry.name);
        sim_folder_change(disk, folder, &(struct sim_entry){name, nullptr}, 1, false);
        sim_folder_flush(disk, folder);
        free(name);
        return;
    }
    sim_inode_truncate(disk, file, kept);
    if (drawn == 1) { /* Replaces the file's end with zeros. */
        sim_inode_truncate(disk, file, size);
    }
    make_durable(file);
}

/* Damages one file, or about half of the files of its kind. */
static void damage_files(struct cluster_node *node) {
    static const char *const suffixes[] = {".journal",  ".journal", ".journal",
                                           ".snapshot", ".segment", ".meta"};
    struct sim_random *random = node->cluster->random;
    struct found_files *found = esk_alloc_zeroed(1, sizeof(*found));
    find_files(node->host->world.disk.root, suffixes[sim_below(random, countof(suffixes))], found);
    bool is_many = sim_one_in(random, 2);
    uint64_t chosen = sim_below(random, found->count + (found->count == 0));
    for (size_t i = 0; i < found->count; i++) {
        if (i == chosen || (is_many && sim_one_in(random, 2))) {
            damage_file(node, found->folders[i], found->entries[i]);
        }
    }
    free(found);
}

/* Returns the position of the last frame that the evidence file records as durable, or 0 if that
 * frame is not in this file. */
static uint64_t find_last_durable(const struct sim_inode *folder, const struct sim_entry *entry) {
    struct sim_inode *file = sim_entries_get(&folder->entries, ESKI_EVIDENCE_NAME);
    uint8_t head[56], bytes[ESKI_EVIDENCE_BYTES];
    struct eski_evidence evidence;
    if (file == nullptr || file->size < sizeof(bytes)) {
        return 0;
    }
    sim_inode_read(file, bytes, 0, sizeof(bytes));
    if (!eski_evidence_decode(esk_slice(bytes, sizeof(bytes)), &evidence)) {
        return 0;
    }
    for (uint64_t at = SIM_PAGE; at + sizeof(head) <= entry->inode->size; at += SIM_PAGE) {
        sim_inode_read(entry->inode, head, at, sizeof(head));
        if (memcmp(head, "ESKF", 4) == 0 && esk_load_u64(head + 48) == evidence.sequence &&
            esk_load_u64(head + 24) == strtoull(entry->name, nullptr, 16)) {
            return at;
        }
    }
    return 0;
}

/* Truncates each journal before its last durable frame. Only the evidence file distinguishes this
 * from a torn write. */
static void cut_journal_ends(struct cluster_node *node) {
    struct found_files *found = esk_alloc_zeroed(1, sizeof(*found));
    find_files(node->host->world.disk.root, ".journal", found);
    for (size_t i = 0; i < found->count; i++) {
        uint64_t at = find_last_durable(found->folders[i], &found->entries[i]);
        if (at != 0) {
            node->must_notice_loss = true;
            sim_inode_truncate(&node->host->world.disk, found->entries[i].inode, at);
            make_durable(found->entries[i].inode);
        }
    }
    free(found);
}

/* --- nodes --- */

static void switch_off(struct cluster_node *node) {
    node->stays_down = true;
    cluster_node_end(node, true);
}

static void switch_on(struct cluster_node *node) {
    node->stays_down = false;
    node->start_ns = cluster_now_ns(node->cluster);
}

static void await_start(struct cluster_node *node) {
    struct cluster *cluster = node->cluster;
    for (uint64_t end_ns = cluster_now_ns(cluster) + START_NS;
         !node->serves && !cluster->run->failed;) {
        cluster_pass_time(cluster, 10 * ESK_NS_PER_MS);
        if (cluster_now_ns(cluster) > end_ns) {
            sim_run_fail(cluster->run, "%s does not start after a loss", node->host->address);
        }
    }
}

static void set_paused(struct cluster *cluster, bool is_paused) {
    for (size_t i = 0; i < cluster->actor_count; i++) {
        cluster->actors[i]->is_paused = is_paused;
    }
}

static void write_without(struct cluster_node *absent) {
    struct cluster *cluster = absent->cluster;
    switch_off(absent);
    set_paused(cluster, false);
    cluster_await_service(cluster, START_NS, "beside one node that is down");
    cluster_pass_time(cluster, sim_below(cluster->random, ESK_NS_PER_S));
    set_paused(cluster, true);
    cluster_pass_time(cluster, EVIDENCE_NS);
}

/* Damages the victim's files. The victim and the absent node then either run alone for a while, or
 * the other nodes stay up to rebuild the victim. */
static void lose_files(struct cluster_node *victim, struct cluster_node *absent) {
    struct cluster *cluster = victim->cluster;
    write_without(absent);
    bool is_alone = !sim_one_in(cluster->random, 3);
    CLUSTER_EACH_NODE(cluster, node) {
        if (node->serves && (is_alone || node == victim)) {
            switch_off(node);
        }
    }
    cluster_trace(cluster, "LOSES FILES", victim, is_alone);
    if (sim_one_in(cluster->random, 3)) {
        cut_journal_ends(victim);
    } else {
        damage_files(victim);
    }
    cluster->had_damage = true;
    switch_on(victim);
    switch_on(absent);
    await_start(victim);
    if (victim->must_notice_loss && !cluster->run->failed) {
        sim_run_fail(cluster->run, "%s takes its shortened journal for a whole one",
                     victim->host->address);
    }
}

/* Restarts the victim from an older copy of its disk. The witnesses, the nodes that know its newer
 * counter, answer it late and cannot reach the node that was absent. */
static void go_back_in_time(struct cluster_node *victim, struct cluster_node *absent) {
    struct cluster *cluster = victim->cluster;
    struct sim_disk *disk = &victim->host->world.disk, copy;
    switch_off(victim);
    sim_disk_init(&copy, sim_random_u64(cluster->random), disk->page_limit);
    copy_folder(&copy, copy.root, disk->root);
    switch_on(victim);
    await_start(victim);
    cluster_audit(cluster);
    write_without(absent);
    switch_off(victim);
    cluster_trace(cluster, "OLDER COPY", victim, 0);
    *disk = copy;
    bool restarts = sim_one_in(cluster->random, 2);
    CLUSTER_EACH_NODE(cluster, node) {
        if (node->serves && restarts) { /* It then neither leads nor tracks any follower. */
            cluster_node_end(node, true);
            await_start(node);
        }
    }
    CLUSTER_EACH_NODE(cluster, node) {
        cluster->network.hosts[node - cluster->nodes].is_frozen = node->serves;
        cluster->network.is_cut[node - cluster->nodes][absent - cluster->nodes] = node->serves;
        cluster->network.is_cut[absent - cluster->nodes][node - cluster->nodes] = node->serves;
    }
    switch_on(victim);
    switch_on(absent);
    cluster_pass_time(cluster, sim_below(cluster->random, ESK_NS_PER_S));
    CLUSTER_EACH_NODE(cluster, node) {
        cluster->network.hosts[node - cluster->nodes].is_frozen = false;
    }
    await_start(victim);
}

/* Only the witness receives the counter of the victim's next start, and the witness is down while
 * the victim votes from an older copy. No client writes meanwhile, so the model still holds for the
 * audit. */
void cluster_vote_without_witness(struct cluster *cluster) {
    uint64_t first = sim_below(cluster->random, 3), step = 1 + sim_below(cluster->random, 2);
    struct cluster_node *victim = &cluster->nodes[first],
                        *absent = &cluster->nodes[(first + step) % 3];
    struct cluster_node *witness = &cluster->nodes[(first + 2 * step) % 3];
    struct sim_disk *disk = &victim->host->world.disk, copy;
    victim->may_lose_data = witness->may_lose_data = true;
    switch_off(absent);
    switch_off(victim);
    sim_disk_init(&copy, sim_random_u64(cluster->random), disk->page_limit);
    copy_folder(&copy, copy.root, disk->root);
    switch_on(victim);
    await_start(victim);
    cluster_pass_time(cluster, 3 * EVIDENCE_NS);
    switch_off(witness);
    switch_off(victim);
    cluster_trace(cluster, "OLDER COPY", victim, 0);
    *disk = copy;
    switch_on(victim);
    switch_on(absent);
    await_start(victim);
    await_start(absent);
    cluster_pass_time(cluster, 5 * ESK_NS_PER_S + sim_below(cluster->random, 5 * ESK_NS_PER_S));
    witness->must_notice_copy = true;
    switch_on(witness);
    await_start(witness);
    cluster_pass_time(cluster, 3 * ESK_NS_PER_S);
    if (witness->must_notice_copy && !cluster->run->failed) {
        sim_run_fail(cluster->run, "%s keeps replicas that its groups may contradict",
                     witness->host->address);
    }
}

void cluster_lose_data(struct cluster *cluster) {
    struct cluster_node *victim = cluster_any_node(cluster), *absent = victim;
    while (absent == victim) {
        absent = cluster_any_node(cluster);
    }
    victim->may_lose_data = true;
    if (sim_one_in(cluster->random, 3)) {
        go_back_in_time(victim, absent);
    } else {
        lose_files(victim, absent);
    }
    set_paused(cluster, false);
    /* Crashes the victim during its rebuild. */
    for (uint64_t left = sim_below(cluster->random, 3); left > 0; left--) {
        cluster_pass_time(cluster, sim_below(cluster->random, ESK_NS_PER_S));
        cluster_node_end(victim, sim_one_in(cluster->random, 2));
    }
    cluster_pass_time(cluster, 3 * ESK_NS_PER_S);
}
