import hashlib, http.client, json, platform, secrets, socket, ssl, time

CONFIG = pathlib.Path(ROOT + PARAMS["configPath"])
SECRET = pathlib.Path(ROOT + PARAMS["secretPath"])
HOST = PARAMS["config"]["host"]
RESOLVERS = ROOT + "/etc/resolv.conf"
UNIT = "zonewright-join.service"
IS_GENESIS = PARAMS["config"]["role"] == "director"


def write(path, text, mode=0o644):
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(os.open(str(path) + ".partial", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode), "w") as out:
        out.write(text)
    os.rename(str(path) + ".partial", path)


def has_address():
    with socket.socket() as probe:
        try:
            return probe.bind((HOST["address"], 0)) is None
        except OSError:
            return False


def validate(archive):
    """All that is wrong at once, before anything is changed."""
    joined = json.loads(CONFIG.read_text()).get("host", {}) if CONFIG.exists() else HOST
    needs = {
        "root": os.geteuid() == 0,
        "Debian with systemd": shutil.which("apt-get") and os.path.isdir(ROOT + "/run/systemd/system"),
        "a processor of %s" % PARAMS["processor"]: platform.machine() == PARAMS["processor"],
        "no swap": len(pathlib.Path(ROOT + "/proc/swaps").read_text().splitlines()) <= 1,
        "the host at %s" % HOST["address"]: has_address(),
        'a host that is in no zone: "%s leave" takes it out' % PARAMS["name"]: joined == HOST,
        "no etcd data in %s" % " and ".join(PARAMS["director"]["data"]):
            not IS_GENESIS or CONFIG.exists() or not any(glob.glob(ROOT + one + "/*") for one in PARAMS["director"]["data"]),
        "%s with SHA-256 %s" % (archive, PARAMS["archiveSha256"]):
            archive.exists() and sha256_of(archive) == PARAMS["archiveSha256"],
    }
    if not all(needs.values()):
        raise RuntimeError("expected " + "; ".join(need for need, is_so in needs.items() if not is_so))


def ask(border):
    """The token goes to nobody but who has a certificate of the zone's authority."""
    trust = ssl.create_default_context(cadata=PARAMS["authority"])
    connection = http.client.HTTPConnection(border)
    plain = socket.create_connection((border, PARAMS["relay"]["port"]), 10, (HOST["address"], 0))
    connection.sock = trust.wrap_socket(plain, server_hostname=PARAMS["relay"]["name"])
    connection.request("PUT", "/%s/claim" % HOST["id"], hashlib.sha256(SECRET.read_bytes()).hexdigest(),
                       {"authorization": "Bearer " + PARAMS["token"]})
    answer = connection.getresponse()
    return answer.status, answer.read().decode()


def borders_to_try():
    """A new zone has no border and no connection to the host at first, so its script tries until the token expires."""
    yield from PARAMS["config"]["cluster"]["borders"] * 12
    while IS_GENESIS and time.time() < PARAMS["expiresAt"]:
        yield from PARAMS["config"]["cluster"]["borders"]


def claim(session):
    """Routes and invitation may be on their way."""
    if not SECRET.exists():
        if time.time() > PARAMS["expiresAt"]:
            raise RuntimeError("its token has expired")
        write(SECRET, secrets.token_hex(32), 0o600)
    for border in borders_to_try():
        try:
            status, said = ask(border)
        except (OSError, http.client.HTTPException) as error:
            status, said = 0, str(error)
        if status == 200:
            return
        if status == 403:
            break
        session.say("waiting for the border at %s: %s" % (border, said))
        time.sleep(5)
    raise RuntimeError(said)


def is_ready():
    """The join agent keeps running after the join, so the state of its unit says nothing. It logs each phase that it enters."""
    invocation = subprocess.check_output(["systemctl", "show", "--value", "--property=InvocationID", UNIT], text=True).strip()
    log = subprocess.run(["journalctl", "--output=cat", "_SYSTEMD_INVOCATION_ID=" + invocation], capture_output=True)
    return b"ready" in log.stdout.splitlines()


def joined(session):
    session.run("systemctl", "restart", UNIT)
    journal = subprocess.Popen(["journalctl", "--follow", "--since=-2s", "--output=cat", "--unit", UNIT])
    try:
        for _ in range(900):
            if is_ready():
                return
            time.sleep(1)
        raise RuntimeError('it is not ready after 15 minutes: "journalctl -u %s" says why' % UNIT)
    finally:
        journal.terminate()


def join(session):
    archive = pathlib.Path(__file__).resolve().with_name(PARAMS["archive"])
    validate(archive)
    claim(session)
    os.environ.update(PARAMS["environment"])
    for path, text in PARAMS["files"].items():
        write(pathlib.Path(ROOT + path), text)
    if not CONFIG.exists():
        # The join has the host ask the zone for names, which it cannot once it has left.
        if not os.path.lexists(RESOLVERS + ".before"):
            shutil.copy(RESOLVERS, RESOLVERS + ".before", follow_symlinks=False)
        install(session, archive, unpack(session, archive), PARAMS["packages"])
        # An instance boots with these; and the zone's own sshd takes over, while open sessions stay.
        session.run("systemctl", "restart", "systemd-modules-load.service", "systemd-sysctl.service", check=False)
        session.run("systemctl", "stop", "ssh.socket", "ssh.service", check=False)
        write(CONFIG, json.dumps(PARAMS["config"], indent=1))
    joined(session)
    then = "the creation of %s continues" if IS_GENESIS else "%s lets it take work"
    session.say("this host is ready; " + then % PARAMS["config"]["zone"])


def is_in_zone():
    for border in PARAMS["config"]["cluster"]["borders"]:
        try:
            return ask(border)[0] == 200
        except (OSError, http.client.HTTPException):
            pass
    return False


def leave(session):
    """Programs stay; keys, secrets and a director's etcd data do not."""
    installed = json.loads(CONFIG.read_text()) if CONFIG.exists() else {}
    is_director = installed.get("role") == "director"
    if is_director and installed.get("host") != HOST:
        raise RuntimeError("it is a director of %s, which only its own genesis script takes out" % installed["domain"])
    if is_director and is_in_zone():
        raise RuntimeError("it is still a director, and its etcd data would be deleted: first replace it or destroy the zone")
    prefixes = ("zonewright-", "kube", "containerd") + (("etcd",) if is_director else ())
    units = [os.path.basename(path) for path in glob.glob(ROOT + "/etc/systemd/system/*.wants/*.service")]
    ours = [unit for unit in units if unit.startswith(prefixes)]
    if ours:
        session.run("systemctl", "disable", "--now", *ours)
    for folder in PARAMS["keys"]:
        shutil.rmtree(ROOT + folder, ignore_errors=True)
    if is_director:
        for folder in *PARAMS["director"]["data"], PARAMS["director"]["keys"]:
            shutil.rmtree(ROOT + folder, ignore_errors=True)
        pathlib.Path(ROOT + PARAMS["director"]["marker"]).unlink(missing_ok=True)
    for path in CONFIG, SECRET:
        path.unlink(missing_ok=True)
    if os.path.lexists(RESOLVERS + ".before"):
        os.rename(RESOLVERS + ".before", RESOLVERS)
    session.run("systemctl", "unmask", "ssh.service", "ssh.socket")
    session.run("systemctl", "start", "ssh.service", check=False)


if __name__ == "__main__":
    verb = " ".join(sys.argv[1:]) or "join"
    if verb not in ("join", "leave"):
        sys.exit("usage: %s [leave]" % PARAMS["name"])
    try:
        {"join": join, "leave": leave}[verb](Session(None, None, None))
    except RuntimeError as error:
        sys.exit("Cannot %s %s: %s" % (verb, PARAMS["config"]["domain"], error))
