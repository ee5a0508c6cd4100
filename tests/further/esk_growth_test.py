# SPDX-License-Identifier: Apache-2.0
"""Who follows a topic reads the partitions that it gets; they look only every few seconds."""
import subprocess

from harness.broker import TIMEOUT_S, esk_binary


def test_followers_notice_new_partitions(make_broker, request):
    broker = make_broker("--bind-binary", "127.0.0.1:0")
    client = broker.client()
    client.create_topic("t")
    client.produce("t", "old")
    followers = [
        subprocess.Popen([esk_binary(), "--server", broker.url, "--binary-server",
                          broker.door("binary"), *way.split(), "t", "-n2"], stdout=subprocess.PIPE)
        for way in ("consume -f", "consume -fb", "consume -f -g crew", "topic tail -o0")]
    for follower in followers:
        request.addfinalizer(follower.kill)
        assert follower.stdout.readline() == b"old\n"
    assert client.put("/topics/t/partitions", {"partitions": 3}).status == 200
    client.produce("t", {"value": "new", "partition": 2})
    for follower in followers:
        assert follower.communicate(timeout=TIMEOUT_S)[0] == b"new\n", follower.args
