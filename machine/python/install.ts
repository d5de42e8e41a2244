/** Installs a recipe, on a builder or on a host; needs `SESSION_PY` before it. */
export const INSTALL_PY = String.raw`
import glob, pathlib, shutil, tarfile

WORK = pathlib.Path(os.environ.get("ZONEWRIGHT_BAKE_ROOT", "") + "/run/zonewright/bake")
ROOT = os.environ.get("ZONEWRIGHT_BAKE_ROOT", "")  # another root, for trying this without a machine


def sha256_of(path):
    digest = hashlib.sha256()
    with open(path, "rb") as source:
        for chunk in iter(lambda: source.read(1 << 20), b""):
            digest.update(chunk)
    return digest.hexdigest()


def unpack(session, archive):
    """Files go straight to their place: renamed over what is there, which may be running or a link."""
    placed = []
    with tarfile.open(archive, "r:gz") as tar:
        for member in tar:
            if not member.isfile():
                raise ValueError("%s is no plain file" % member.name)
            inside = member.name.startswith("root/")
            target = pathlib.Path(ROOT + member.name[4:]) if inside else WORK / member.name
            if ".." in target.parts:
                raise ValueError("%s leaves its place" % member.name)
            target.parent.mkdir(parents=True, exist_ok=True)
            partial = target.with_name(target.name + ".zonewright")
            with tar.extractfile(member) as source, open(partial, "wb") as out:
                shutil.copyfileobj(source, out, 1 << 20)
            partial.chmod(member.mode)
            partial.rename(target)
            if inside:
                placed.append(str(target)[len(ROOT):])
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
    apt(session, "install", "-y", "-q", "--no-install-recommends", *wanted)


def apt(session, *arguments):
    """A machine that has just booted looks for updates by itself; apt's own time-out knows not all of its locks."""
    env = {**os.environ, "DEBIAN_FRONTEND": "noninteractive", "LC_ALL": "C"}
    deadline, pause = time.monotonic() + 3600, 1
    while True:
        try:
            return session.run("apt-get", *arguments, env=env)
        except Ended as error:
            said = " ".join(error.facts["said"])
            if "Could not get lock" not in said and "Unable to acquire" not in said or time.monotonic() > deadline:
                raise
            session.say("waiting for apt's lock")
            time.sleep(pause)
            pause = min(pause * 2, 15)


def install_units(session, recipe):
    for unit in recipe["units"]:
        name = os.path.basename(unit["path"])
        shutil.copy(WORK / "units" / name, ROOT + "/etc/systemd/system/" + name)
        if unit["enable"]:
            session.run("systemctl", "enable", name)


def install(session, packages=()):
    """What follows the unpacking; returns the recipe."""
    recipe = json.loads((WORK / "recipe.json").read_text())
    install_packages(session, [*recipe["packages"], *packages])
    install_units(session, recipe)
    if "install" in recipe:
        session.run(str(WORK / "install.sh"), cwd=str(WORK))
    return recipe
`;
