"""Tests how a release is signed and published. A copy of scripts/release makes only the Helm chart, which needs no compiler."""

import json
import os
import re
import shutil

import pytest

from containers import release_file
from harness import ROOT, background, free_port, output_of, run, until
from harness.certificates import Certificate
from harness.signing import commands_to_verify, create_key, empty_keyring, export_key


@pytest.fixture(scope="module")
def keys():
    with empty_keyring():
        yield {"other": create_key("other"), "maintainer": create_key("maintainer"),
               "expired": create_key("expired", "--faked-system-time=20200101T000000")}


@pytest.fixture
def dist(folder):
    for name in ("scripts", "packaging/helm", "include"):
        shutil.copytree(ROOT / name, folder / name)
    shutil.copy(ROOT / "LICENSE", folder)
    return folder / "dist"


def try_release(dist, *words):
    return run(dist.parent / "scripts/release", *words, env={"SOURCE_DATE_EPOCH": "1700000000"})


def release(dist, *words):
    """Returns the last line of the output."""
    done = try_release(dist, *words)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()[-1]


def is_accepted(dist, key):
    """Returns whether the commands of the guide succeed for a user who trusts this key."""
    downloads = dist.with_name("downloads")
    shutil.rmtree(downloads, ignore_errors=True)
    export_key(key, shutil.copytree(dist, downloads))
    return run("bash", "-ec", commands_to_verify(), cwd=downloads).returncode == 0


def test_users_accept_only_unchanged_files_and_the_right_key(dist, keys):
    assert keys["maintainer"] in release(dist, "--key", "maintainer", "chart")
    assert is_accepted(dist, keys["maintainer"])
    assert not is_accepted(dist, keys["other"])

    chart, = dist.glob("*.tgz")
    chart.write_text("changed")
    assert not is_accepted(dist, keys["maintainer"])
    (dist / "SHA256SUMS").write_text(run("sha256sum", chart.name, cwd=dist).stdout)
    assert not is_accepted(dist, keys["maintainer"])


def test_an_unsigned_release_says_so_and_can_be_signed_later(dist, keys):
    release(dist, "--key", "other", "chart")
    assert "NOT signed" in release(dist, "chart")
    assert not list(dist.glob("*.asc")) and ".asc" not in (dist / "SHA256SUMS").read_text()
    assert not is_accepted(dist, keys["maintainer"])
    release(dist, "--key", "maintainer", "sign")
    assert is_accepted(dist, keys["maintainer"])


@pytest.mark.parametrize("pattern", ["*.tgz", "SHA256SUMS"])
def test_an_incomplete_release_is_not_signed(dist, keys, pattern):
    release(dist, "chart")
    next(dist.glob(pattern)).unlink()
    done = try_release(dist, "--key", "maintainer", "sign")
    assert done.returncode == 1 and "SHA256SUMS" in done.stderr
    assert not list(dist.glob("*.asc"))


@pytest.mark.parametrize("key", ["unknown", "expired", ""])
def test_an_unusable_key_is_refused_before_the_build(dist, keys, key):
    done = try_release(dist, "--key", key, "chart")
    assert done.returncode == 1 and f"cannot sign with the key '{key}'" in done.stderr
    assert not dist.exists()


def prepare_to_publish(dist, keys, host, image, site):
    """Signs a release with these two files and a new chart. Returns the variables that publish it in the registry `host`."""
    root, registry = dist.parent, {"REGISTRY_HOST": host, "GITHUB_REPOSITORY": "Owner/Name", "SOURCE_DATE_EPOCH": "1"}
    output_of(root / "scripts/release", "chart", env=registry)
    name = next(dist.glob("*.tgz")).stem
    shutil.copy(image, dist / f"{name}-oci.tar")
    shutil.copy(site, dist / f"{name}-site.tar.gz")
    (dist / "SHA256SUMS").write_text(run("sh", "-c", "sha256sum quorate*", cwd=dist).stdout)
    release(dist, "--key", "maintainer", "sign")
    export_key(keys["maintainer"], root / "packaging")
    shutil.copytree(ROOT / "server/api", root / "server/api")
    return registry


@pytest.fixture
def publish(dist, keys):
    """Returns a function that publishes a signed release, with programs that only note their arguments."""
    root = dist.parent
    output_of("tar", "-czf", "archive", "LICENSE", cwd=root)
    registry = prepare_to_publish(dist, keys, "registry.invalid", root / "archive", root / "archive")
    for program in "skopeo", "helm":
        (root / program).write_text(f'#!/bin/sh\necho "$@" >>{root}/pushed\n')
        (root / program).chmod(0o755)

    def pushed(**changes):
        done = run(root / "scripts/release", "publish", env=registry | changes | {"PATH": f"{root}:{os.environ['PATH']}"})
        assert (done.returncode == 0) == (root / "pushed").exists() == (root / "build/published-site/LICENSE").exists(), done.stderr
        return (root / "pushed").read_text() if done.returncode == 0 else None

    return pushed


def test_all_published_addresses_follow_from_the_repository(dist, publish):
    assert re.findall(r"://registry.invalid/owner/name/([a-z]+)", publish()) == ["quorate", "etcd", "charts"]
    values = run("tar", "-xOf", next(dist.glob("*.tgz")), "quorate/values.yaml").stdout
    assert "repository: registry.invalid/owner/name/quorate\n" in values


def test_a_chart_that_names_another_image_is_not_published(publish):
    assert publish(REGISTRY_HOST="other.invalid") is None


@pytest.mark.parametrize("mistake", ["changed", "omitted", "other key", "unsigned"])
def test_only_files_that_the_owner_has_signed_are_published(dist, publish, mistake):
    sums = dist / "SHA256SUMS"
    if mistake == "changed":
        next(dist.glob("*-oci.tar")).write_text("another image")
    elif mistake == "unsigned":
        (dist / "SHA256SUMS.asc").unlink()
    else:
        sums.write_text(re.sub(".*-oci.tar\n", "", sums.read_text()) if mistake == "omitted" else sums.read_text())
        release(dist, "--key", "maintainer" if mistake == "omitted" else "other", "sign")
    assert publish() is None


@pytest.mark.night
def test_users_pull_the_signed_image_and_chart_from_a_real_registry(dist, keys, folder, monkeypatch):
    """This test publishes the image and the site that `make release` has made. `./dev test publish` gets Helm and the registry."""
    host, image = f"127.0.0.1:{free_port()}", release_file("*-oci.tar")
    ca = Certificate(folder, "ca")
    certificate = ca.issue("registry", hosts=["127.0.0.1"])
    (folder / "registry.json").write_text(json.dumps({
        "version": "0.1", "storage": {"inmemory": {}}, "log": {"level": "warn", "accesslog": {"disabled": True}},
        "http": {"addr": host, "tls": {"certificate": str(certificate.pem), "key": str(certificate.key)}}}))
    monkeypatch.setenv("SSL_CERT_FILE", str(ca.pem))
    monkeypatch.setenv("HOME", str(folder))  # for Helm's cache
    registry = prepare_to_publish(dist, keys, host, image, release_file("*-site.tar.gz"))

    with background(ROOT / "build/debian/registry/usr/bin/docker-registry", "serve", folder / "registry.json"):
        until(lambda: run("curl", "--fail", "--cacert", ca.pem, f"https://{host}/v2/").returncode == 0, "the registry answers")
        output_of(folder / "scripts/release", "publish", env=registry)
        installation = output_of("helm", "template", "store", f"oci://{host}/owner/name/charts/quorate")
        of_chart, = set(re.findall(r"image: \"?([^\s\"]+)", installation))
        tag, = json.loads(output_of("skopeo", "list-tags", f"docker://{host}/owner/name/etcd"))["Tags"]
        signed = output_of("skopeo", "inspect", "--raw", f"oci-archive:{image}")
        for name in of_chart, f"{host}/owner/name/etcd:{tag}":
            assert output_of("skopeo", "inspect", "--raw", f"docker://{name}") == signed
            output_of("skopeo", "copy", "--all", f"docker://{name}", f"oci:{folder}/pulled:image")
    for page in "index.html", "playground.html", "playground.wasm":
        assert (folder / "build/published-site" / page).exists()
