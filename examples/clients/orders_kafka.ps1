# SPDX-License-Identifier: Apache-2.0
# Writes two records, and reads them as a consumer group, with a Kafka client.
$suffix = $IsWindows ? 'bat' : 'sh'
$topic = '--bootstrap-server', 'localhost:9092', '--topic', 'orders'

'user-1:checkout', 'user-2:café' |
    & "kafka-console-producer.$suffix" @topic --reader-property parse.key=true --reader-property key.separator=:

& "kafka-console-consumer.$suffix" @topic --group billing --from-beginning --max-messages 2 `
    --formatter-property print.key=true --formatter-property key.separator=:
