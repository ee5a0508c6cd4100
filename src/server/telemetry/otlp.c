/* SPDX-License-Identifier: Apache-2.0 */
/* Parses OTLP metrics, with the field numbers of opentelemetry/proto/metrics/v1. The nesting depth
 * is fixed, so parsing takes linear time. */
#include "server/telemetry/otlp.h"

#include "base/min_max.h"
#include "model/names.h"

#include <ctype.h>

#define NAME_BYTES_MAX 160
#define LABEL_NAME_BYTES_MAX 63
#define LABEL_VALUE_BYTES_MAX 255
#define LABELS_MAX 8
#define KAFKA_PREFIX "org.apache.kafka."

enum { VARINT = 0, FIXED64 = 1, SIZED = 2, FIXED32 = 5 };
#define TAG(number, type) ((number) << 3 | (type))
enum {
    DATA_RESOURCE = TAG(1, SIZED),
    RESOURCE_SCOPE = TAG(2, SIZED),
    SCOPE_METRIC = TAG(2, SIZED),
    METRIC_NAME = TAG(1, SIZED),
    METRIC_GAUGE = TAG(5, SIZED),
    METRIC_SUM = TAG(7, SIZED),
    SERIES_POINT = TAG(1, SIZED),
    SUM_TEMPORALITY = TAG(2, VARINT),
    SUM_IS_MONOTONIC = TAG(3, VARINT),
    POINT_DOUBLE = TAG(4, FIXED64),
    POINT_INTEGER = TAG(6, FIXED64),
    POINT_ATTRIBUTE = TAG(7, SIZED),
    PAIR_KEY = TAG(1, SIZED),
    PAIR_VALUE = TAG(2, SIZED),
    VALUE_STRING = TAG(1, SIZED),
    VALUE_INTEGER = TAG(3, VARINT),
};
#define CUMULATIVE 2

struct field {
    uint64_t tag; /* 0 if the field is absent. */
    uint64_t number;
    struct esk_slice bytes;
};

struct label {
    char name[LABEL_NAME_BYTES_MAX + 1];
    struct field value;
};

struct parser {
    struct esk_otlp_visitor *visitor;
    bool is_damaged;
    struct esk_otlp_sample sample;
    struct esk_buffer labels;
    char name[sizeof ESK_OTLP_PREFIX + NAME_BYTES_MAX];
};

/* Advances to the next field with this tag. Returns false if there is none or the message is
 * malformed. */
static bool seek_field(struct parser *parser, struct esk_reader *reader, uint64_t tag,
                       struct field *field) {
    while (!parser->is_damaged && esk_reader_left(reader) > 0) {
        *field = (struct field){.tag = esk_read_uvarint(reader)};
        switch (field->tag & 7) {
        case VARINT:
            field->number = esk_read_uvarint(reader);
            break;
        case FIXED64:
            field->number = __builtin_bswap64(esk_read_u64(reader));
            break;
        case SIZED:
            field->bytes = esk_read_bytes(reader, esk_read_uvarint(reader));
            break;
        case FIXED32:
            (void)esk_read_u32(reader);
            break;
        default:
            reader->failed = true;
        }
        parser->is_damaged = reader->failed || field->tag >> 3 == 0;
        if (!parser->is_damaged && field->tag == tag) {
            return true;
        }
    }
    return false;
}

static struct field field_of(struct parser *parser, struct esk_slice message, uint64_t tag) {
    struct esk_reader reader = esk_reader(message);
    struct field field;
    return seek_field(parser, &reader, tag, &field) ? field : (struct field){0};
}

static void read_each(struct parser *parser, struct esk_slice message, uint64_t tag,
                      void (*read)(struct parser *parser, struct esk_slice part)) {
    struct esk_reader reader = esk_reader(message);
    struct field field;
    while (seek_field(parser, &reader, tag, &field)) {
        read(parser, field.bytes);
    }
}

static void spell_name(struct esk_slice name, char *text) {
    for (size_t i = 0; i < name.size; i++) {
        text[i] = (char)(name.data[i] < 0x80 && isalnum(name.data[i]) ? name.data[i] : '_');
    }
    text[name.size] = '\0';
}

void esk_otlp_quote(struct esk_buffer *out, struct esk_slice value) {
    value.size = ESK_MIN(value.size, LABEL_VALUE_BYTES_MAX);
    size_t size = value.size > 0 ? esk_utf8_valid_size(value) : 0;
    esk_buffer_u8(out, '"');
    for (size_t i = 0; i < size; i++) {
        if (value.data[i] == '"' || value.data[i] == '\\') {
            esk_buffer_u8(out, '\\');
        }
        esk_buffer_u8(out, (uint8_t)ESK_MAX(value.data[i], ' '));
    }
    esk_buffer_u8(out, '"');
}

/* Inserts an attribute into the sorted labels. Returns false if the sample must be dropped: the
 * name is invalid, too long or a duplicate, or there are too many labels. */
static bool add_label(struct parser *parser, struct esk_slice pair, struct label *labels,
                      size_t *count) {
    struct esk_slice key = field_of(parser, pair, PAIR_KEY).bytes;
    struct esk_slice value = field_of(parser, pair, PAIR_VALUE).bytes;
    struct label label = {.value = field_of(parser, value, VALUE_INTEGER)};
    if (key.size > LABEL_NAME_BYTES_MAX || *count == LABELS_MAX) {
        return false;
    }
    spell_name(key, label.name);
    label.value = label.value.tag != 0 ? label.value : field_of(parser, value, VALUE_STRING);
    if (strcmp(label.name, "client_id") == 0 || strcmp(label.name, "client_instance_id") == 0 ||
        (label.value.tag != VALUE_INTEGER && label.value.bytes.size == 0)) {
        return true;
    }
    size_t at = (*count)++;
    for (; at > 0 && strcmp(labels[at - 1].name, label.name) > 0; at--) {
        labels[at] = labels[at - 1];
    }
    labels[at] = label;
    return isalpha((uint8_t)label.name[0]) &&
           (at == 0 || strcmp(labels[at - 1].name, label.name) != 0);
}

static void read_point(struct parser *parser, struct esk_slice point) {
    struct esk_reader reader = esk_reader(point);
    struct label labels[LABELS_MAX];
    struct field field;
    size_t count = 0;
    while (seek_field(parser, &reader, POINT_ATTRIBUTE, &field)) {
        if (!add_label(parser, field.bytes, labels, &count)) {
            parser->visitor->dropped++;
            return;
        }
    }
    parser->labels.size = 0;
    for (const struct label *label = labels; label < labels + count; label++) {
        esk_buffer_format(&parser->labels, ",%s=", label->name);
        if (label->value.tag == VALUE_INTEGER) {
            esk_buffer_format(&parser->labels, "\"%lld\"", (long long)label->value.number);
        } else {
            esk_otlp_quote(&parser->labels, label->value.bytes);
        }
    }
    field = field_of(parser, point, POINT_DOUBLE);
    memcpy(&parser->sample.value, &field.number, sizeof(double));
    if (field.tag == 0) {
        parser->sample.value = (double)(int64_t)field_of(parser, point, POINT_INTEGER).number;
    }
    parser->sample.labels = esk_buffer_slice(&parser->labels);
    parser->visitor->sample(parser->visitor->context, &parser->sample);
}

static void read_metric(struct parser *parser, struct esk_slice metric) {
    struct esk_slice name = field_of(parser, metric, METRIC_NAME).bytes;
    struct field sum = field_of(parser, metric, METRIC_SUM);
    struct field series = sum.tag != 0 ? sum : field_of(parser, metric, METRIC_GAUGE);
    const size_t usual = strlen(KAFKA_PREFIX);
    if (name.size > usual && memcmp(name.data, KAFKA_PREFIX, usual) == 0) {
        name = esk_slice(name.data + usual, name.size - usual);
    }
    if (series.tag == 0 || name.size == 0 || name.size > NAME_BYTES_MAX) {
        parser->visitor->dropped++;
        return;
    }
    spell_name(name, parser->name + strlen(ESK_OTLP_PREFIX));
    parser->sample.name = esk_slice_text(parser->name);
    parser->sample.is_counter = field_of(parser, sum.bytes, SUM_IS_MONOTONIC).number != 0 &&
                                field_of(parser, sum.bytes, SUM_TEMPORALITY).number == CUMULATIVE;
    read_each(parser, series.bytes, SERIES_POINT, read_point);
}

static void read_scope(struct parser *parser, struct esk_slice scope) {
    read_each(parser, scope, SCOPE_METRIC, read_metric);
}

static void read_resource(struct parser *parser, struct esk_slice resource) {
    read_each(parser, resource, RESOURCE_SCOPE, read_scope);
}

enum esk_err esk_otlp_read(struct esk_slice bytes, struct esk_otlp_visitor *visitor) {
    struct parser parser = {.visitor = visitor, .name = ESK_OTLP_PREFIX};
    read_each(&parser, bytes, DATA_RESOURCE, read_resource);
    esk_buffer_fini(&parser.labels);
    return parser.is_damaged ? ESK_ERR_CORRUPT : ESK_OK;
}
