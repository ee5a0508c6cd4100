/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk kafka`: a reference of Kafka's wire format and a command-line codec. */
#pragma once

/* Runs the subcommand; argv[0] is "kafka". Prints results to stdout and errors to stderr. Returns 0
 * on success, 1 for damaged input or an I/O error, and 2 for a usage error. */
int esk_kafka_command(int argc, char **argv);
