#!/usr/bin/python3
"""Sends datagrams from one source port, and prints the replies: udpc.py ADDRESS PORT SOURCE_PORT COUNT"""

import socket
import sys
import time

port, source_port, count = map(int, sys.argv[2:])
client = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
client.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
client.bind(("", source_port))
client.settimeout(2)
client.connect((sys.argv[1], port))
for index in range(count):
    try:
        client.send(f"{source_port}-{index} ".encode())
        print(source_port, index, client.recv(65535)[:160])
    except OSError as error:
        print(source_port, index, repr(error))
    time.sleep(0.1)
