# Feeds systemd's watchdog for as long as HAProxy's master and all its workers answer, which HAProxy cannot do itself.
# It runs in HAProxy's unit, so that a dead agent does not get a working router killed. It is Python to save memory.
# Arguments: the master socket, and the seconds between checks.
import os
import re
import socket
import sys
import time


def ask(master: str, command: str, timeout: float) -> str:
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(timeout)
        connection.connect(master)
        connection.sendall(command.encode() + b"\n")
        connection.shutdown(socket.SHUT_WR)
        return b"".join(iter(lambda: connection.recv(65536), b"")).decode(errors="replace")


def answers(master: str, timeout: float) -> bool:
    # A former worker counts too: while it hangs, the agent cannot read HAProxy's state, and loads no routes.
    workers = re.findall(r"^(\d+)\s+worker\s", ask(master, "show proc", timeout), re.MULTILINE)
    return bool(workers) and all(
        "Pid:" in ask(master, f"@!{pid} show info", timeout) or not os.path.exists(f"/proc/{pid}") for pid in workers
    )


def watch(master: str, seconds: float) -> None:
    systemd = re.sub("^@", "\0", os.environ["NOTIFY_SOCKET"])
    while True:
        try:
            if answers(master, 2 * seconds):
                with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notifications:
                    notifications.sendto(b"WATCHDOG=1", systemd)
        except OSError:
            pass  # A reload can fail one check. systemd acts only if all checks fail for WatchdogSec.
        time.sleep(seconds)


# systemd waits for ExecStartPost to exit, and ends the child together with HAProxy.
if os.fork() == 0:
    watch(sys.argv[1], float(sys.argv[2]))
