/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a plan's parts in order, and prints it. The id is a hash of the text. */
#include "recovery/plan.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "wire/json/writer.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define NOTE_BYTES_MAX 1024
#define KEPT_COLUMN_WIDTH 24

/* NOLINTBEGIN(bugprone-macro-parentheses): `item` is declared here. */
#define EACH(type, item, buffer)                                                                   \
    for (typeof(type) *item = (void *)(buffer)->data;                                              \
         item != nullptr && (uint8_t *)item < (buffer)->data + (buffer)->size; item++)
/* NOLINTEND(bugprone-macro-parentheses) */

static void insert(struct esk_buffer *buffer, size_t index, const void *item, size_t size) {
    esk_buffer_grow(buffer, size);
    uint8_t *at = buffer->data + index * size;
    memmove(at + size, at, buffer->size - index * size);
    memcpy(at, item, size);
    buffer->size += size;
}

static void destroy_partition(struct esk_plan_partition *partition) {
    esk_buffer_fini(&partition->kept);
    esk_buffer_fini(&partition->lost);
    esk_buffer_fini(&partition->partial);
    esk_buffer_fini(&partition->transactions);
    free(partition->topic);
    free(partition);
}

void esk_plan_fini(struct esk_recovery_plan *plan) {
    EACH(struct esk_plan_partition *, partition, &plan->partitions) {
        destroy_partition(*partition);
    }
    EACH(char *, note, &plan->notes) {
        free(*note);
    }
    esk_buffer_fini(&plan->partitions);
    esk_buffer_fini(&plan->notes);
    *plan = (struct esk_recovery_plan){0};
}

/* --- Filling a plan --- */

struct esk_plan_partition *esk_plan_partition(struct esk_recovery_plan *plan, const char *topic,
                                              uint32_t number) {
    struct esk_plan_partition **all = (void *)plan->partitions.data;
    size_t low = 0, high = plan->partitions.size / sizeof(struct esk_plan_partition *);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = strcmp(all[middle]->topic, topic);
        if (order == 0 && all[middle]->number == number) {
            return all[middle];
        }
        if (order < 0 || (order == 0 && all[middle]->number < number)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    struct esk_plan_partition *made = esk_alloc(sizeof(*made));
    *made = (struct esk_plan_partition){.topic = esk_text_copy(topic), .number = number};
    insert(&plan->partitions, low, &made, sizeof(struct esk_plan_partition *));
    return made;
}

void esk_plan_remove_topic(struct esk_recovery_plan *plan, const char *topic) {
    struct esk_plan_partition **kept = (void *)plan->partitions.data;
    size_t count = 0;
    EACH(struct esk_plan_partition *, partition, &plan->partitions) {
        if (strcmp((*partition)->topic, topic) == 0) {
            destroy_partition(*partition);
        } else {
            kept[count++] = *partition;
        }
    }
    plan->partitions.size = count * sizeof(struct esk_plan_partition *);
}

static void remove_range(struct esk_buffer *ranges, struct esk_plan_range removed) {
    struct esk_buffer left = {0};
    EACH(struct esk_plan_range, range, ranges) {
        const struct esk_plan_range parts[] = {
            {range->start_offset, ESK_MIN(range->end_offset, removed.start_offset)},
            {ESK_MAX(range->start_offset, removed.end_offset), range->end_offset}};
        for (size_t i = 0; i < 2; i++) {
            if (parts[i].start_offset < parts[i].end_offset) {
                esk_buffer_append(&left, &parts[i], sizeof(parts[i]));
            }
        }
    }
    esk_buffer_fini(ranges);
    *ranges = left;
}

static void add_range(struct esk_buffer *ranges, struct esk_plan_range added) {
    size_t index = 0;
    EACH(struct esk_plan_range, range, ranges) {
        if (range->end_offset < added.start_offset) {
            index++;
        } else if (range->start_offset <= added.end_offset) {
            added.start_offset = ESK_MIN(added.start_offset, range->start_offset);
            added.end_offset = ESK_MAX(added.end_offset, range->end_offset);
        }
    }
    remove_range(ranges, added);
    insert(ranges, index, &added, sizeof(added));
}

void esk_plan_keep(struct esk_plan_partition *partition, uint64_t start_offset,
                   uint64_t end_offset) {
    if (start_offset < end_offset) {
        add_range(&partition->kept, (struct esk_plan_range){start_offset, end_offset});
        EACH(struct esk_plan_range, lost, &partition->lost) {
            remove_range(&partition->kept, *lost);
        }
    }
}

void esk_plan_lose(struct esk_plan_partition *partition, uint64_t start_offset,
                   uint64_t end_offset) {
    if (start_offset < end_offset) {
        add_range(&partition->lost, (struct esk_plan_range){start_offset, end_offset});
        remove_range(&partition->kept, (struct esk_plan_range){start_offset, end_offset});
    }
}

void esk_plan_regain(struct esk_plan_partition *partition, uint64_t start_offset,
                     uint64_t end_offset) {
    if (start_offset < end_offset) {
        remove_range(&partition->lost, (struct esk_plan_range){start_offset, end_offset});
    }
}

void esk_plan_omit(struct esk_plan_partition *partition, uint64_t start_offset,
                   uint64_t end_offset) {
    if (start_offset < end_offset) {
        remove_range(&partition->kept, (struct esk_plan_range){start_offset, end_offset});
    }
}

void esk_plan_add_partial(struct esk_plan_partition *partition, uint64_t start_offset,
                          uint64_t end_offset) {
    if (start_offset < end_offset) {
        add_range(&partition->partial, (struct esk_plan_range){start_offset, end_offset});
    }
}

void esk_plan_add_transaction(struct esk_plan_partition *partition,
                              struct esk_plan_transaction transaction) {
    size_t index = 0;
    EACH(struct esk_plan_transaction, other, &partition->transactions) {
        if (other->first_offset == transaction.first_offset) {
            return;
        }
        index += other->first_offset < transaction.first_offset;
    }
    insert(&partition->transactions, index, &transaction, sizeof(transaction));
}

void esk_plan_note(struct esk_recovery_plan *plan, const char *format, ...) {
    char text[NOTE_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    size_t index = 0;
    EACH(char *, note, &plan->notes) {
        int order = strcmp(*note, text);
        if (order == 0) {
            return;
        }
        index += order < 0;
    }
    char *copy = esk_text_copy(text);
    insert(&plan->notes, index, &copy, sizeof(copy));
}

void esk_plan_bind(struct esk_recovery_plan *plan, const void *bytes, size_t size) {
    plan->binding += esk_hash64(bytes, size);
}

uint64_t esk_plan_hash_kept(const struct esk_recovery_plan *plan) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer text = {0};
    EACH(struct esk_plan_partition *, partition, &plan->partitions) {
        esk_buffer_format(&text, "%s %" PRIu32, (*partition)->topic, (*partition)->number);
        EACH(struct esk_plan_range, range, &(*partition)->kept) {
            esk_buffer_format(&text, " %" PRIu64 "-%" PRIu64, range->start_offset,
                              range->end_offset);
        }
        esk_buffer_u8(&text, '\n');
    }
    return text.size > 0 ? esk_hash64(text.data, text.size) : 0;
}

/* --- Printing a plan --- */

static void write_ranges(const struct esk_buffer *ranges, struct esk_buffer *text) {
    const char *separator = "";
    EACH(struct esk_plan_range, range, ranges) {
        esk_buffer_format(text, "%s%" PRIu64, separator, range->start_offset);
        if (range->end_offset == ESK_PLAN_UNKNOWN_END) {
            esk_buffer_append_text(text, " and later, if any");
        } else if (range->end_offset - range->start_offset > 1) {
            esk_buffer_format(text, "-%" PRIu64, range->end_offset - 1);
        }
        separator = ", ";
    }
    esk_buffer_append_text(text, ranges->size == 0 ? "none" : "");
}

static void write_partition(const struct esk_plan_partition *partition, int topic_width,
                            struct esk_buffer *text) {
    esk_buffer_format(text, "%-*s  %9" PRIu32 "  ", topic_width, partition->topic,
                      partition->number);
    const size_t start = text->size;
    write_ranges(&partition->kept, text);
    const size_t width = ESK_MIN(text->size - start, (size_t)KEPT_COLUMN_WIDTH);
    esk_buffer_format(text, "%*s  ", (int)(KEPT_COLUMN_WIDTH - width), "");
    write_ranges(&partition->lost, text);
    esk_buffer_u8(text, '\n');
    EACH(struct esk_plan_transaction, open, &partition->transactions) {
        esk_buffer_format(text,
                          "  The transaction of producer %" PRIu64 " from offset %" PRIu64
                          " is undecided.\n",
                          open->producer_id, open->first_offset);
    }
    if (partition->partial.size > 0) {
        esk_buffer_append_text(text, "  Any transactions in the offsets ");
        write_ranges(&partition->partial, text);
        esk_buffer_append_text(text, " may lack their other partitions' records and commits.\n");
    }
    if (partition->revives_values) {
        esk_buffer_append_text(
            text,
            "  Older values return for the keys that the lost records replaced or deleted.\n");
    }
}

void esk_plan_write_text(const struct esk_recovery_plan *plan, struct esk_buffer *text) {
    size_t topic_width = strlen("TOPIC");
    EACH(struct esk_plan_partition *, partition, &plan->partitions) {
        topic_width = ESK_MAX(topic_width, strlen((*partition)->topic));
    }
    if (plan->partitions.size > 0) {
        esk_buffer_format(text, "%-*s  PARTITION  %-*s  OFFSETS LOST\n", (int)topic_width, "TOPIC",
                          KEPT_COLUMN_WIDTH, "OFFSETS KEPT");
    }
    EACH(struct esk_plan_partition *, partition, &plan->partitions) {
        write_partition(*partition, (int)topic_width, text);
    }
    EACH(char *, note, &plan->notes) {
        esk_buffer_format(text, "%s\n", *note);
    }
}

void esk_plan_id(const struct esk_recovery_plan *plan, char id[ESK_PLAN_ID_BYTES]) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer text = {0};
    esk_buffer_u64(&text, plan->binding);
    esk_plan_write_text(plan, &text);
    snprintf(id, ESK_PLAN_ID_BYTES, "%016" PRIx64, esk_hash64(text.data, text.size));
}

static void write_json_ranges(const char *key, const struct esk_buffer *ranges,
                              struct esk_json_writer *writer) {
    esk_json_write_key(writer, key);
    esk_json_open_array(writer);
    EACH(struct esk_plan_range, range, ranges) {
        esk_json_open_object(writer);
        esk_json_write_key(writer, "start_offset");
        esk_json_write_uint64(writer, range->start_offset);
        esk_json_write_key(writer, "end_offset");
        if (range->end_offset == ESK_PLAN_UNKNOWN_END) {
            esk_json_write_null(writer);
        } else {
            esk_json_write_uint64(writer, range->end_offset);
        }
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
}

static void write_json_partition(const struct esk_plan_partition *partition,
                                 struct esk_json_writer *writer) {
    esk_json_open_object(writer);
    esk_json_write_key(writer, "topic");
    esk_json_write_text(writer, partition->topic);
    esk_json_write_key(writer, "partition");
    esk_json_write_uint64(writer, partition->number);
    write_json_ranges("kept", &partition->kept, writer);
    write_json_ranges("lost", &partition->lost, writer);
    esk_json_write_key(writer, "undecided_transactions");
    esk_json_open_array(writer);
    EACH(struct esk_plan_transaction, open, &partition->transactions) {
        esk_json_open_object(writer);
        esk_json_write_key(writer, "producer_id");
        esk_json_write_uint64(writer, open->producer_id);
        esk_json_write_key(writer, "first_offset");
        esk_json_write_uint64(writer, open->first_offset);
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
    write_json_ranges("partial_transactions", &partition->partial, writer);
    esk_json_write_key(writer, "revives_values");
    esk_json_write_bool(writer, partition->revives_values);
    esk_json_close_object(writer);
}

void esk_plan_write_json(const struct esk_recovery_plan *plan, struct esk_json_writer *writer) {
    char id[ESK_PLAN_ID_BYTES];
    esk_plan_id(plan, id);
    esk_json_write_key(writer, "id");
    esk_json_write_text(writer, id);
    esk_json_write_key(writer, "partitions");
    esk_json_open_array(writer);
    EACH(struct esk_plan_partition *, partition, &plan->partitions) {
        write_json_partition(*partition, writer);
    }
    esk_json_close_array(writer);
    esk_json_write_key(writer, "notes");
    esk_json_open_array(writer);
    EACH(char *, note, &plan->notes) {
        esk_json_write_text(writer, *note);
    }
    esk_json_close_array(writer);
}
