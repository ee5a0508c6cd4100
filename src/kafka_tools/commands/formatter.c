/* SPDX-License-Identifier: Apache-2.0 */
/* The output of kafka-console-consumer; see formatter.h. */
#include "kafka_tools/commands/formatter.h"

#include "kafka_tools/program.h"

#include <fnmatch.h>
#include <stdcountof.h>

static size_t read_deserializer(const char *part) {
    static const struct {
        const char *name;
        size_t size;
    } known[] = {{"String", 0}, {"Short", 2}, {"Integer", 4}, {"Long", 8}};
    const char *of_property =
        esk_property_value(ESK_OF_FORMAT, esk_tool_format("%s.deserializer", part), nullptr);
    const char *name = esk_flag_value(esk_tool_format("%s-deserializer", part)) ?: of_property;
    for (size_t i = 0; i < countof(known); i++) {
        if (name == nullptr ||
            strcmp(name, esk_tool_format("org.apache.kafka.common.serialization.%sDeserializer",
                                         known[i].name)) == 0) {
            return known[i].size;
        }
    }
    esk_tool_fail(
        "the %s's deserializer must be Kafka's for String, Short, Integer or Long, and not %s",
        part, name);
}

struct esk_formatter esk_formatter_read(void) {
    const char *name = esk_flag_value("formatter");
    if (name != nullptr && fnmatch("*kafka.tools.*DefaultMessageFormatter", name, 0) != 0) {
        esk_tool_fail("--formatter must be DefaultMessageFormatter, and not %s", name);
    }
    esk_properties_add(ESK_OF_FORMAT, "formatter-config", "formatter-property property");
    return (struct esk_formatter){
        .has_timestamp = esk_property_is_true(ESK_OF_FORMAT, "print.timestamp", false),
        .has_partition = esk_property_is_true(ESK_OF_FORMAT, "print.partition", false),
        .has_offset = esk_property_is_true(ESK_OF_FORMAT, "print.offset", false),
        .has_headers = esk_property_is_true(ESK_OF_FORMAT, "print.headers", false),
        .has_key = esk_property_is_true(ESK_OF_FORMAT, "print.key", false),
        .has_value = esk_property_is_true(ESK_OF_FORMAT, "print.value", true),
        .key_separator = esk_property_value(ESK_OF_FORMAT, "key.separator", "\t"),
        .line_separator = esk_property_value(ESK_OF_FORMAT, "line.separator", "\n"),
        .headers_separator = esk_property_value(ESK_OF_FORMAT, "headers.separator", ","),
        .null_literal = esk_property_value(ESK_OF_FORMAT, "null.literal", "null"),
        .key_integer_bytes = read_deserializer("key"),
        .value_integer_bytes = read_deserializer("value")};
}

static void print_bytes(const struct esk_formatter *formatter, struct esk_slice bytes,
                        size_t integer_bytes) {
    if (bytes.data == nullptr) {
        printf("%s", formatter->null_literal);
    } else if (integer_bytes == 0) {
        (void)fwrite(bytes.data, 1, bytes.size, stdout);
    } else if (bytes.size != integer_bytes) {
        esk_tool_fail("the deserializer needs %zu bytes, but a record has %zu", integer_bytes,
                      bytes.size);
    } else {
        printf("%" PRId64, bytes.size == 2   ? (int16_t)esk_load_u16(bytes.data)
                           : bytes.size == 4 ? (int32_t)esk_load_u32(bytes.data)
                                             : (int64_t)esk_load_u64(bytes.data));
    }
}

/* Returns whether the column is shown, and separates it from the one before. */
static bool begin_column(const struct esk_formatter *formatter, bool is_shown, bool *has_begun) {
    if (is_shown && *has_begun) {
        printf("%s", formatter->key_separator);
    }
    *has_begun |= is_shown;
    return is_shown;
}

void esk_formatter_print(const struct esk_formatter *formatter, int32_t partition,
                         const struct esk_batch_header *header, struct esk_record *record) {
    bool has_begun = false;
    if (begin_column(formatter, formatter->has_timestamp, &has_begun)) {
        printf("%s:%" PRId64,
               header->attributes & ESK_BATCH_LOG_APPEND_TIME ? "LogAppendTime" : "CreateTime",
               esk_record_timestamp_ms(header, record));
    }
    if (begin_column(formatter, formatter->has_partition, &has_begun)) {
        printf("Partition:%d", partition);
    }
    if (begin_column(formatter, formatter->has_offset, &has_begun)) {
        printf("Offset:%" PRId64, header->base_offset + record->offset_delta);
    }
    if (begin_column(formatter, formatter->has_headers, &has_begun)) {
        printf("%s", record->header_count == 0 ? "NO_HEADERS" : "");
        for (struct esk_record_header each; esk_record_header_next(record, &each);) {
            print_bytes(formatter, each.name, 0);
            printf(":");
            print_bytes(formatter, each.value, 0);
            printf("%s", record->header_count > 0 ? formatter->headers_separator : "");
        }
    }
    if (begin_column(formatter, formatter->has_key, &has_begun)) {
        print_bytes(formatter, record->key, formatter->key_integer_bytes);
    }
    if (begin_column(formatter, formatter->has_value, &has_begun)) {
        print_bytes(formatter, record->value, formatter->value_integer_bytes);
    }
    printf("%s", has_begun ? formatter->line_separator : "");
}
