# SPDX-License-Identifier: Apache-2.0
"""Delays every packet that iptables sends to netfilter's queue 0, because many kernels lack netem.

usage: delay.py MILLISECONDS. It prints an empty line when it is ready, and ends with its input.
The numbers are those of linux/netfilter/nfnetlink_queue.h.
"""
import collections
import select
import socket
import struct
import sys
import time

NETLINK_NETFILTER = 12
SOL_NETLINK, NETLINK_NO_ENOBUFS = 270, 5
NLM_F_REQUEST = 1
MSG_PACKET, MSG_VERDICT, MSG_CONFIG = range(0x300, 0x303)
CFG_CMD, CFG_PARAMS, VERDICT_HDR = 1, 2, 2
CMD_BIND = COPY_META = NF_ACCEPT = 1
PACKET_ID = slice(24, 28)  # The packet's header is the first attribute of its message.

kernel = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER)


def send(kind: int, attribute: int, value: bytes) -> None:
    body = struct.pack("=4xHH", 4 + len(value), attribute) + value
    kernel.send(struct.pack("=IHH8x", 16 + len(body), kind, NLM_F_REQUEST) + body)


def main(delay_s: float) -> None:
    kernel.setsockopt(SOL_NETLINK, NETLINK_NO_ENOBUFS, 1)  # A burst may lose packets instead.
    send(MSG_CONFIG, CFG_CMD, struct.pack("!B3x", CMD_BIND))
    send(MSG_CONFIG, CFG_PARAMS, struct.pack("!IB3x", 0, COPY_META))
    print(flush=True)
    held: collections.deque[tuple[float, bytes]] = collections.deque()
    while True:
        timeout_s = max(0, held[0][0] - time.monotonic()) if held else None
        readable = select.select([kernel, sys.stdin], [], [], timeout_s)[0]
        if sys.stdin in readable:
            return
        if readable:
            message = kernel.recv(4096)
            assert struct.unpack_from("=H", message, 4)[0] == MSG_PACKET, message
            held.append((time.monotonic() + delay_s, message[PACKET_ID]))
        while held and held[0][0] <= time.monotonic():
            send(MSG_VERDICT, VERDICT_HDR, struct.pack("!I", NF_ACCEPT) + held.popleft()[1])


main(int(sys.argv[1]) / 1000)
