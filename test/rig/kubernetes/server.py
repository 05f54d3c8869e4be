"""The server in every pod, which reports the sender's address: server.py NAME ADDRESS HTTP_PORT UDP_PORT"""

import re
import socket
import sys
import threading

name, address, http_port, udp_port = sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])


def answer(conn, peer):
    """Respond to one HTTP request."""
    with conn:
        try:
            size = re.search(rb"size=(\d+)", conn.recv(4096))
            body = (
                b"x" * int(size[1])
                if size
                else f"Hostname: {name}\nIP: {address}\nRemoteAddr: {peer[0]}:{peer[1]}\n".encode()
            )
            conn.sendall(
                b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\nConnection: close\r\n\r\n" % len(body) + body
            )
        except OSError:
            pass


def echo():
    """Reply to every datagram."""
    udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    udp.bind(("0.0.0.0", udp_port))
    while True:
        data, peer = udp.recvfrom(2048)
        udp.sendto(
            f"echo host={name} from={peer[0]}:{peer[1]} len={len(data)} data={data.decode()}\n".encode(), peer
        )


threading.Thread(target=echo, daemon=True).start()
listener = socket.create_server(("0.0.0.0", http_port))
while True:
    threading.Thread(target=answer, args=listener.accept(), daemon=True).start()
