/* SPDX-License-Identifier: Apache-2.0 */
/* The file of esk topic export (docs/reference/file-formats.md): JSON lines, of which the first
 * describes the topic and the last counts the records between them. */
#ifndef ESK_ESK_COMMANDS_EXPORT_PRIVATE_H
#define ESK_ESK_COMMANDS_EXPORT_PRIVATE_H

#define ESKI_EXPORT_HEAD "esker_export" /* The first line's field that holds the version. */
#define ESKI_EXPORT_VERSION 1
#define ESKI_EXPORT_END "esker_export_records" /* The last line's field that holds the count. */

#endif
