/* SPDX-License-Identifier: Apache-2.0 */
/* kafka-console-consumer: prints the records of one partition, or of a group member's share of the
 * topics. An offset is committed only after its record has been written to the output. */
#include "kafka_tools/commands/formatter.h"
#include "kafka_tools/commands/membership.h"

#include <poll.h>

#define HEARTBEAT_MS 1000
#define FETCH_WAIT_MS 250
#define FETCH_BYTES (16 << 20)
#define PARTITION_BYTES (1 << 20)
#define INFLATED_BYTES_MAX (1u << 30)

typedef struct esk_kafka_fetch_response_partition_data fetched_partition;

struct consumer {
    struct esk_formatter formatter;
    struct esk_membership member; /* Its group is nullptr with --partition. */
    bool commits, reads_committed;
    int64_t reset_time; /* Where a partition without a valid offset starts. */
    int64_t count, count_max, timeout_ms, last_record_ms, failing_since_ms;
    struct esk_partitions partitions; /* Each offset is that of the next record. */
    struct esk_arena assignment, round;
};

static void on_signal(int number) {
    esk_tool_client.stop_signal = number;
}

static bool is_done(const struct consumer *consumer) {
    return consumer->count == consumer->count_max || esk_tool_client.stop_signal != 0;
}

/* Returns the position of `text` among the two choices. */
static bool is_second(const char *what, const char *text, const char *first, const char *second) {
    if (strcmp(text, first) != 0 && strcmp(text, second) != 0) {
        esk_tool_fail("%s must be %s or %s, and not %s", what, first, second, text);
    }
    return strcmp(text, second) == 0;
}

static void configure_member(struct consumer *consumer) {
    const char *of_file = esk_property_value(ESK_OF_CLIENT, "group.id", nullptr),
               *group = esk_flag_value("group") ?: of_file,
               *flag = esk_flag_choice("topic include whitelist", "subscription");
    if (of_file != nullptr && strcmp(group, of_file) != 0) {
        esk_tool_fail("--group and the property group.id differ; remove one of them");
    }
    uint32_t number;
    esk_tool_random(&number, sizeof number);
    consumer->commits = esk_property_is_true(ESK_OF_CLIENT, "enable.auto.commit", group != nullptr);
    consumer->member = (struct esk_membership){
        .group = group ?: esk_tool_format("console-consumer-%u", number % 100000),
        .topic = esk_flag_value("topic"),
        .pattern = strcmp(flag, "topic") != 0 ? esk_tool_pattern(esk_flag_value(flag)) : nullptr,
        .session_timeout_ms = (int32_t)esk_tool_number(
            esk_property_value(ESK_OF_CLIENT, "session.timeout.ms", "45000"), "session.timeout.ms",
            1, INT32_MAX)};
}

static void configure(struct consumer *consumer) {
    esk_client_configure("console-consumer", "command-config consumer.config",
                         "command-property consumer-property");
    const char *of_file = esk_property_value(ESK_OF_CLIENT, "isolation.level", "read_uncommitted"),
               *reset = esk_property_value(ESK_OF_CLIENT, "auto.offset.reset", "latest");
    const bool is_from_start = esk_flag_given("from-beginning") ||
                               is_second("auto.offset.reset", reset, "latest", "earliest");
    *consumer =
        (struct consumer){.formatter = esk_formatter_read(),
                          .reads_committed = is_second("the isolation level",
                                                       esk_flag_value("isolation-level") ?: of_file,
                                                       "read_uncommitted", "read_committed"),
                          .reset_time = is_from_start ? ESK_TIME_EARLIEST : ESK_TIME_LATEST,
                          .count_max = esk_flag_number("max-messages", -1, -1, INT64_MAX),
                          .timeout_ms = esk_flag_number("timeout-ms", -1, -1, INT64_MAX)};
    const char *offset = esk_flag_value("offset");
    const int32_t index = (int32_t)esk_flag_number("partition", -1, 0, INT32_MAX);
    if (index < 0 && offset != nullptr) {
        esk_tool_fail("--offset needs --partition");
    } else if (offset != nullptr && esk_flag_given("from-beginning")) {
        esk_tool_fail("--from-beginning does not go with --offset");
    } else if (index < 0) {
        configure_member(consumer);
        return;
    }
    esk_partitions_add(&consumer->partitions, esk_flag_required("topic"), index);
    if (offset != nullptr && (*offset == 'e' || *offset == 'l')) {
        consumer->reset_time = is_second("--offset", offset, "latest", "earliest")
                                   ? ESK_TIME_EARLIEST
                                   : ESK_TIME_LATEST;
    } else if (offset != nullptr) {
        consumer->partitions.items->offset = esk_tool_number(offset, "--offset", 0, INT64_MAX);
    }
    const char *topic = consumer->partitions.items->topic;
    if (index >= esk_partitions_of_topic(topic, true).count) {
        esk_tool_fail("topic %s has no partition %d", topic, index);
    }
}

/* Gives the partitions without an offset those of `source`, and returns whether some still lack
 * one. */
static bool fill_offsets(struct esk_partitions partitions, struct esk_partitions source) {
    bool has_gap = false;
    ESK_EACH(each, partitions) {
        const struct esk_tool_partition *found =
            esk_partitions_find(source, each->topic, each->index);
        each->offset = each->offset < 0 && found != nullptr ? found->offset : each->offset;
        has_gap |= each->offset < 0;
    }
    return has_gap;
}

static void locate(const struct consumer *consumer) {
    if (fill_offsets(consumer->partitions, (struct esk_partitions){0})) {
        (void)fill_offsets(consumer->partitions,
                           esk_partitions_at(consumer->partitions, consumer->reset_time,
                                             consumer->reads_committed));
    }
    esk_partitions_find_leaders(consumer->partitions);
}

static void commit(const struct consumer *consumer) {
    const struct esk_membership *member = &consumer->member;
    if (consumer->commits && member->id != nullptr) {
        const struct esk_status status =
            esk_offsets_commit(member->group, member->generation, member->id, consumer->partitions);
        if (status.code != ESK_KAFKA_ERR_NONE) {
            fprintf(stderr, "WARN The offsets were not committed: %s\n", status.text);
        }
    }
}

/* Without commits, a partition that stays with this member also keeps its offset. */
static void rejoin(struct consumer *consumer) {
    struct esk_arena before = consumer->assignment;
    consumer->assignment = (struct esk_arena){0};
    esk_tool_arena = &consumer->assignment;
    const struct esk_partitions assigned = esk_membership_join(&consumer->member);
    esk_tool_arena = &consumer->round;
    (void)fill_offsets(assigned,
                       consumer->commits ? (struct esk_partitions){0} : consumer->partitions);
    (void)fill_offsets(assigned, esk_offsets_fetch(consumer->member.group));
    consumer->partitions = assigned;
    esk_arena_fini(&before);
    locate(consumer);
}

/* A marker ends its producer's aborted transaction, whose entry then matches no batch any more. */
static bool is_hidden(const fetched_partition *fetched, const struct esk_batch_header *header,
                      bool *has_ended) {
    bool is_aborted = false;
    for (int32_t i = 0; i < fetched->aborted_transactions.count; i++) {
        auto const aborted = &fetched->aborted_transactions.items[i];
        if (aborted->producer_id == header->producer_id &&
            aborted->first_offset <= header->base_offset) {
            has_ended[i] |= (header->attributes & ESK_BATCH_CONTROL) != 0;
            is_aborted |= !has_ended[i] && (header->attributes & ESK_BATCH_TRANSACTIONAL) != 0;
        }
    }
    return is_aborted || (header->attributes & ESK_BATCH_CONTROL) != 0;
}

static void print_batch(struct consumer *consumer, struct esk_tool_partition *partition,
                        struct esk_slice batch, const struct esk_batch_header *header) {
    struct esk_buffer scratch = {0};
    struct esk_slice records;
    struct esk_record_iterator iterator = {.failed = true};
    if (esk_batch_crc_valid(batch.data, header) &&
        esk_batch_records(batch, header, INFLATED_BYTES_MAX, &scratch, &records, nullptr) ==
            ESK_OK) {
        iterator = esk_record_iterator(records, header->record_count);
        for (struct esk_record record; !is_done(consumer) && esk_record_next(&iterator, &record);) {
            if (header->base_offset + record.offset_delta >= partition->offset) {
                esk_formatter_print(&consumer->formatter, partition->index, header, &record);
                partition->offset = header->base_offset + record.offset_delta + 1;
                consumer->count++;
            }
        }
    }
    esk_buffer_fini(&scratch);
    if (iterator.failed) {
        esk_tool_fail("the batch at offset %" PRId64 " of %s-%d is damaged", header->base_offset,
                      partition->topic, partition->index);
    }
}

static void print_partition(struct consumer *consumer, struct esk_tool_partition *partition,
                            const fetched_partition *fetched) {
    bool *has_ended = esk_alloc_zeroed((size_t)ESK_MAX(fetched->aborted_transactions.count, 0),
                                       sizeof *has_ended);
    struct esk_batch_header header;
    /* The last batch may be cut off. */
    for (struct esk_slice rest = fetched->records;
         !is_done(consumer) && esk_batch_parse(rest, &header, nullptr) == ESK_OK;
         rest = esk_slice(rest.data + header.size_bytes, rest.size - header.size_bytes)) {
        if (!is_hidden(fetched, &header, has_ended)) {
            print_batch(consumer, partition, esk_slice(rest.data, header.size_bytes), &header);
        }
        if (!is_done(consumer)) {
            partition->offset = ESK_MAX(partition->offset, (int64_t)esk_batch_end_offset(&header));
        }
    }
    free(has_ended);
}

static struct esk_status fetch(struct consumer *consumer, int32_t leader, int32_t wait_ms) {
    struct esk_kafka_fetch_request request = {.replica_id = -1,
                                              .max_wait_ms = wait_ms,
                                              .min_bytes = 1,
                                              .max_bytes = FETCH_BYTES,
                                              .isolation_level = consumer->reads_committed,
                                              .session_epoch = -1,
                                              .rack_id = esk_slice_text("")};
    ESK_EACH(each, consumer->partitions) {
        if (each->leader == leader && each->offset >= 0) {
            auto topic = ESK_TOPIC_IN(request.topics, topic, each->topic);
            ESK_ADD(topic->partitions, {.partition = each->index,
                                        .current_leader_epoch = -1,
                                        .fetch_offset = each->offset,
                                        .last_fetched_epoch = -1,
                                        .log_start_offset = -1,
                                        .partition_max_bytes = PARTITION_BYTES});
        }
    }
    struct esk_status status;
    auto const response = ESK_CALL(leader, fetch, &request, &status);
    if (response == nullptr) {
        return status;
    }
    ESK_EACH(topic, response->responses) {
        ESK_EACH(fetched, topic->partitions) {
            struct esk_tool_partition *partition = esk_partitions_find(
                consumer->partitions, esk_tool_text(topic->topic), fetched->partition_index);
            if (partition != nullptr && fetched->error_code == ESK_KAFKA_ERR_OFFSET_OUT_OF_RANGE) {
                partition->offset = -1;
            } else if (partition != nullptr && fetched->error_code == ESK_KAFKA_ERR_NONE) {
                print_partition(consumer, partition, fetched);
            }
        }
    }
    return status;
}

/* Asks each leader once. Only a round after one without records waits for new ones. */
static void fetch_all(struct consumer *consumer, bool may_wait) {
    struct {
        int32_t *items;
        int32_t count;
    } leaders = {0};
    ESK_EACH(each, consumer->partitions) {
        bool is_new = true;
        ESK_EACH(leader, leaders) {
            is_new &= *leader != each->leader;
        }
        if (is_new) {
            ESK_ADD(leaders, each->leader);
        }
    }
    struct esk_status failure = {0};
    ESK_EACH(leader, leaders) {
        const struct esk_status status =
            fetch(consumer, *leader, may_wait ? FETCH_WAIT_MS / leaders.count : 0);
        failure = status.code != ESK_KAFKA_ERR_NONE ? status : failure;
    }
    if (fflush(stdout) != 0 || ferror(stdout)) {
        consumer->commits = false;
        esk_tool_client.stop_signal = SIGPIPE;
    } else if (leaders.count == 0) {
        (void)poll(nullptr, 0, FETCH_WAIT_MS);
    } else if (failure.code == ESK_KAFKA_ERR_NONE || is_done(consumer)) {
        consumer->failing_since_ms = 0;
    } else if (failure.code == ESK_KAFKA_ERR_OFFSET_OUT_OF_RANGE ||
               esk_client_retries(&failure, &consumer->failing_since_ms)) {
        locate(consumer);
    } else {
        esk_client_check(&failure);
    }
}

static void run(void) {
    static struct consumer consumer;
    configure(&consumer);
    const struct sigaction stop = {.sa_handler = on_signal,
                                   .sa_flags = (int)(SA_RESETHAND | SA_RESTART)};
    sigaction(SIGINT, &stop, nullptr);
    sigaction(SIGTERM, &stop, nullptr);
    (void)signal(SIGPIPE, SIG_IGN);
    esk_tool_arena = &consumer.round;
    if (consumer.member.group != nullptr) {
        rejoin(&consumer);
    } else {
        locate(&consumer);
    }
    int64_t heartbeat_ms = consumer.last_record_ms = esk_tool_now_ms();
    for (bool is_idle = false; !is_done(&consumer); esk_arena_reset(&consumer.round)) {
        const int64_t count = consumer.count;
        fetch_all(&consumer, is_idle);
        is_idle = consumer.count == count;
        const int64_t now_ms = esk_tool_now_ms();
        consumer.last_record_ms = is_idle ? consumer.last_record_ms : now_ms;
        if (is_idle && consumer.timeout_ms >= 0 &&
            now_ms - consumer.last_record_ms >= consumer.timeout_ms) {
            fprintf(stderr, "ERROR No record has come within --timeout-ms (TimeoutException).\n");
            break;
        }
        if (consumer.member.group != nullptr && now_ms - heartbeat_ms >= HEARTBEAT_MS &&
            !is_done(&consumer)) {
            commit(&consumer);
            if (!esk_membership_heartbeat(&consumer.member)) {
                rejoin(&consumer);
            }
            heartbeat_ms = esk_tool_now_ms();
        }
    }
    commit(&consumer);
    esk_membership_leave(&consumer.member);
    fprintf(stderr, "Processed a total of %" PRId64 " messages\n", consumer.count);
    if (esk_tool_client.stop_signal != 0) { /* As in Kafka, a reader may close the output. */
        exit(esk_tool_client.stop_signal == SIGPIPE ? 0 : 128 + esk_tool_client.stop_signal);
    }
}

const struct esk_tool esk_tool_consumer = {
    .name = "kafka-console-consumer",
    .flags = ESK_TOOL_CLIENT_FLAGS
    "consumer.config= command-property= consumer-property= topic= include= whitelist= "
    "group= partition= offset= from-beginning max-messages= timeout-ms= isolation-level= "
    "formatter= "
    "formatter-config= formatter-property= property= key-deserializer= value-deserializer= ",
    .run = run};
