# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: esker
description: A cluster of Esker, an event-streaming broker that speaks Kafka's protocol
type: application
# Helm cannot read the file VERSION, so a test compares these two lines with it.
version: 0.12.0
appVersion: 0.12.0
kubeVersion: ">=1.25.0-0"
