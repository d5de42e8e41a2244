import glob, pathlib, shutil, tarfile

# Tests set another root, to run this without a machine.
ROOT = os.environ.get("ZONEWRIGHT_BAKE_ROOT", "")
WORK = pathlib.Path(ROOT + "@INSTALL_FOLDER@")


def sha256_of(path):
    digest = hashlib.sha256()
    with open(path, "rb") as source:
        for chunk in iter(lambda: source.read(1 << 20), b""):
            digest.update(chunk)
    return digest.hexdigest()


def place(source, target, mode):
    """Renamed over what is there, which may be running or a link."""
    if target.is_dir():
        raise RuntimeError('cannot write the file "%s": the machine has a folder there' % target)
    target.parent.mkdir(parents=True, exist_ok=True)
    # Not derived from the target's name, which may already be as long as a name can be.
    partial = target.with_name(".zonewright-" + os.urandom(8).hex())
    with source, open(partial, "wb") as out:
        shutil.copyfileobj(source, out, 1 << 20)
    partial.chmod(mode)
    partial.rename(target)


def stamp(path):
    found = os.path.exists(ROOT + path) and os.stat(ROOT + path)
    return found and (found.st_ino, found.st_mtime_ns)


def unpack(session, archive, only=None):
    """Files go straight to their place; returns their paths on the machine, each with its stamp."""
    os.umask(0o022)
    # An interrupted attempt may have left the scripts of another recipe.
    shutil.rmtree(WORK, ignore_errors=True)
    placed = {}
    with tarfile.open(archive, "r:gz") as tar:
        for member in tar:
            inside, path = member.name.startswith("root/"), member.name[4:]
            target = pathlib.Path(ROOT + path) if inside else WORK / member.name
            if ".." in target.parts:
                raise ValueError("%s leaves its place" % member.name)
            if member.isdir():
                if not target.is_dir():
                    target.mkdir(parents=True)
                    target.chmod(member.mode)
            elif not member.isfile():
                raise ValueError("%s is no plain file" % member.name)
            elif not inside or only is None or path in only:
                place(tar.extractfile(member), target, member.mode)
                if inside:
                    placed[path] = stamp(path)
    session.say("unpacked %d files" % len(placed))
    return placed


def install_packages(session, names):
    def missing(name):
        asked = subprocess.run(["dpkg-query", "-W", "-f=$" "{Status}", name], capture_output=True, text=True)
        return "install ok installed" not in asked.stdout
    wanted = [name for name in names if missing(name)]
    if not wanted:
        return session.say("packages: all %d are there" % len(names))
    apt(session, "update", "-q")
    # Without this option dpkg asks about each configuration file that the recipe has put in place, and fails.
    apt(session, "install", "-y", "-q", "--no-install-recommends", "-oDpkg::Options::=--force-confold", *wanted)


def apt(session, *arguments):
    """A machine that has just booted looks for updates by itself; apt's own time-out knows not all of its locks."""
    env = {**os.environ, "DEBIAN_FRONTEND": "noninteractive", "LC_ALL": "C"}
    deadline, pause = time.monotonic() + 3600, 1
    while True:
        try:
            return session.run("apt-get", *arguments, env=env)
        except Ended as error:
            said = " ".join(error.facts["said"])
            errors = [line for line in error.facts["said"] if line.startswith("E: ")]
            # Debian's images enable backports, which leave the archive years before the release does.
            if arguments[0] == "update" and errors and all("-backports" in line for line in errors):
                return session.say("continuing without backports")
            if "Could not get lock" not in said and "Unable to acquire" not in said or time.monotonic() > deadline:
                raise
            session.say("waiting for apt's lock")
            time.sleep(pause)
            pause = min(pause * 2, 15)


def install_units(session, recipe):
    for unit in recipe["units"]:
        name = os.path.basename(unit["path"])
        place(open(WORK / "units" / name, "rb"), pathlib.Path(ROOT + "/etc/systemd/system", name), 0o644)
        if unit["enable"]:
            session.run("systemctl", "enable", name)


def install(session, archive, placed, packages=()):
    """What follows the unpacking; returns the recipe."""
    recipe = json.loads((WORK / "recipe.json").read_text())
    install_packages(session, [*recipe["packages"], *packages])
    # Files come first because packages may need them, such as a source of apt; but the recipe's file wins over a package's.
    replaced = {path for path in placed if stamp(path) != placed[path]}
    if replaced:
        unpack(session, archive, replaced)
    install_units(session, recipe)
    if "install" in recipe:
        session.run(str(WORK / "install.sh"), cwd=str(WORK))
    shutil.rmtree(WORK, ignore_errors=True)
    return recipe
