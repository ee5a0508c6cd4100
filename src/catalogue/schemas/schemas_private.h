/* SPDX-License-Identifier: Apache-2.0 */
/* Changes to the indexes of the schema registry's ids (schemas_ids.c). */
#pragma once

#include "catalogue/schemas/schemas.h"

/* Adds a version to its id, or removes it. An id exists as long as it has a version. */
void eski_schemas_add_id(struct esk_schemas *schemas, struct esk_schema *schema);
void eski_schemas_remove_id(struct esk_schemas *schemas, struct esk_schema *schema);
/* Frees the indexes, but not the versions. */
void eski_schemas_clear_ids(struct esk_schemas *schemas);

/* These maintain the index of GUIDs (schemas_guids.c). Adding a version computes its GUID. */
void eski_schemas_add_guid(struct esk_schemas *schemas, struct esk_schema *schema);
void eski_schemas_remove_guid(struct esk_schemas *schemas, struct esk_schema *schema);

/* Maintain the index of references (schemas_links.c). */
void eski_schemas_add_edges(struct esk_schemas *schemas, struct esk_schema *schema);
void eski_schemas_remove_edges(struct esk_schemas *schemas, struct esk_schema *schema);
void eski_schemas_clear_edges(struct esk_schemas *schemas);
