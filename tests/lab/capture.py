"""Records the frames of a Pi in the lab."""

import socket
import struct

from flock import PORT


class Capture:
    """Every frame on the access point's port of a Pi, both directions, kept by the kernel."""

    BUFFER = 16 << 20

    def __init__(self, flock, pi):
        self.frames = []
        self.socket = flock.socket("ap", socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
        self.socket.setsockopt(socket.SOL_SOCKET, 33, self.BUFFER)  # SO_RCVBUFFORCE
        self.socket.bind((f"port-{pi.name}", 3))
        self.socket.setblocking(False)

    def take(self):
        """All frames so far."""
        while True:
            try:
                self.frames.append(self.socket.recv(65536))
            except BlockingIOError:
                return self.frames

    def datagrams(self, source, target):
        """Payloads of the agents' datagrams from one address to another."""
        found = []
        for frame in self.take():
            if len(frame) < 42 or frame[12:14] != b"\x08\x00" or frame[23] != 17:
                continue
            udp = 14 + (frame[14] & 15) * 4
            length = struct.unpack_from("!H", frame, udp + 4)[0]
            addresses = (socket.inet_ntoa(frame[26:30]), socket.inet_ntoa(frame[30:34]))
            if addresses == (source, target) \
                    and struct.unpack_from("!H", frame, udp + 2)[0] == PORT:
                found.append(frame[udp + 8:udp + length])
        return found
