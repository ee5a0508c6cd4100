# SPDX-License-Identifier: Apache-2.0
"""Cases in which ACLs keep a group or a transactional id from another user."""
from compare.access import FILTER
from compare.acl_kinds import remove_acls
from compare.groups import await_coordinator, commits
from compare.records import at
from compare.transactions import NOT_YET
from harness.access import acl
from harness.kafka_errors import Errors
from harness.waiting import attempts


def case_group_of_a_wildcard_acl(s):
    def commit(label, client, offset):
        s.ask(label, "OffsetCommit", 9, client=client, GroupId="~g",
              Topics=[topic | {"Partitions": [{"CommittedOffset": offset}]}])

    await_coordinator(s)
    topic, billing, reader = s.topic(), s.connect("billing"), s.connect("reader")
    wildcard = [acl("billing", "Read", "group", "*")]
    s.call("CreateAcls", Creations=[*wildcard, acl("*", "Read", "topic", "~t")])
    commit("allowed", billing, 1)
    commit("another user", reader, 2)
    s.ask("another user", "DeleteGroups", 2, client=reader, GroupsNames=["~g"])
    remove_acls(s, wildcard)
    s.settle()
    commit("after the ACL", billing, 3)
    s.ask("unchanged", "OffsetFetch", 9, **commits(at(topic)))
    remove_acls(s, [acl("*", "Read", "topic", "~t")])
    s.settle()


def case_transaction_of_a_wildcard_acl(s):
    def ask(label, api, client, **fields):
        for _ in attempts("the transaction coordinator"):
            answer = s.call(api, 3, client, TransactionalId="~x", TransactionTimeoutMs=60000,
                            **fields)
            if answer["ErrorCode"] not in NOT_YET:
                s.note(f"{api} {label}", answer["ErrorCode"])
                return answer

    s.until(lambda: s.call("FindCoordinator", 3, Key="~x", KeyType=1)["ErrorCode"] == Errors.NONE)
    await_coordinator(s)
    billing, reader = s.connect("billing"), s.connect("reader")
    acls = [acl("billing", "Write", "transactional_id", "*"), acl("billing", "Read", "group", "~g"),
            acl("reader", "Write", "topic", "~other")]
    s.call("CreateAcls", Creations=acls)
    producer = ask("allowed", "InitProducerId", billing)
    ask("allowed", "AddOffsetsToTxn", billing, GroupId="~g", **producer)
    ask("another user", "InitProducerId", reader)
    ask("not fenced", "EndTxn", billing, Committed=True, **producer)
    remove_acls(s, acls[:1])
    s.call("CreateAcls", Creations=[acl("billing", "Write", "topic", "~other")])
    ask("after the ACL", "InitProducerId", billing)
    s.call("DeleteAcls", Filters=[FILTER | {"ResourceNameFilter": "~other"}])
