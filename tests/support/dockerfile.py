"""The steps of tools/docker/Dockerfile, without a Docker engine: a BareDebian stands for each stage's image."""

import re
import shutil

from machine import CHECKOUT

CA_FILE = "/etc/ssl/certs/ca-certificates.crt"
# For each stage its instructions, as (word, rest of the line).
BUILD_STAGE, LAST_STAGE = (re.findall(r"^([A-Z]+) (.*)", stage, re.M) for stage in
                           re.split(r"^(?=FROM )", (CHECKOUT / "tools/docker/Dockerfile").read_text(), flags=re.M)[1:])


def make_context(clone, context):
    """Copies what .dockerignore lets through."""
    everything, *exceptions = re.findall(r"^[^#\n].*", (clone / ".dockerignore").read_text(), re.M)
    assert everything == "*" and all(line.startswith("!") for line in exceptions)
    context.mkdir()
    for name in (line[1:] for line in exceptions):
        (shutil.copytree if (clone / name).is_dir() else shutil.copy)(clone / name, context / name)
    return context


def make_origins(clone, micromamba, folder):
    """For the first stage. The program `micromamba` and this machine's certificates stand for micromamba's image."""
    image = folder / "micromamba"
    for name in ("bin", "etc/ssl/certs"):
        (image / name).mkdir(parents=True)
    shutil.copy(micromamba, image / "bin/micromamba")
    shutil.copy(CA_FILE, image / CA_FILE[1:])
    return {"": make_context(clone, folder / "context"), "mambaorg/micromamba:2": image}


def follow(stage, root, run, origins):
    """`origins` has the folder for each --from=NAME, and the context under ''. `run` takes a shell command."""
    folder = ""
    for word, rest in stage:
        if word == "RUN":
            run(f"cd /{folder}; {rest}")
        elif word == "WORKDIR":
            folder = rest.lstrip("/")
            (root / folder).mkdir(parents=True, exist_ok=True)
        elif word == "COPY":
            origin, patterns, target = re.fullmatch(r"(?:--from=(\S+) )?(.*) (\S*/)", rest).groups("")
            target = root / (target[1:] if target.startswith("/") else f"./{folder}/{target}")
            target.mkdir(parents=True, exist_ok=True)
            for pattern in patterns.split():
                source, = [origins[origin]] if pattern == "." else origins[origin].glob(pattern.lstrip("/"))
                if source.is_dir():
                    shutil.copytree(source, target, dirs_exist_ok=True)
                else:
                    shutil.copy(source, target)
        else:
            assert word in ("FROM", "USER", "VOLUME", "ENTRYPOINT", "CMD"), f"{word} isn't followed here"
