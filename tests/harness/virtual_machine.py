# SPDX-License-Identifier: Apache-2.0
"""A booted Debian 13 with its own kernel and systemd, a spare disk, and the user ann, who has sudo.
QEMU emulates it in a network namespace that has only loopback, so a boot takes about a minute.
It has one processor, because two spend their time waiting for each other on a busy host."""
import pathlib
import shutil
import subprocess
import time

from harness.broker import ROOT
from harness.mounts import run
from harness.waiting import until

KEPT_S = 7 * 24 * 3600
TIMEOUT_S = 900
PACKAGES = ("linux-image-cloud-amd64,systemd-sysv,dbus,udev,sudo,openssh-server,iproute2,e2fsprogs,"
            "ca-certificates,curl,jq,kcat,openssl,gnutls-bin,libcurl3t64-gnutls,libcjose0,libisal2,"
            "libsnappy1v5,procps")
FILES = {
    "etc/hostname": "debian\n",
    # As Debian's installer writes it.
    "etc/hosts": "127.0.0.1 localhost\n127.0.1.1 debian\n"
                 "::1 localhost ip6-localhost ip6-loopback\n",
    "etc/fstab": "/dev/vda / ext4 errors=remount-ro 0 1\n",
    "etc/resolv.conf": "",
    "etc/apt/sources.list": "",
    "etc/sudoers.d/ann": "ann ALL=(ALL) NOPASSWD: ALL\n",
    # Without its link-local IPv6 address, librdkafka would never resolve localhost to ::1.
    "etc/systemd/network/wire.network":
        "[Match]\nName=en*\n[Network]\nAddress=10.0.2.15/24\nIPv6AcceptRA=no\n",
}
SET_UP = """useradd --create-home --shell /bin/bash ann
    install -D -o ann -m 600 /key.pub /home/ann/.ssh/authorized_keys
    systemctl enable systemd-networkd
    systemctl mask apt-daily.timer apt-daily-upgrade.timer e2scrub_reap.service
    rm -f /etc/dpkg/dpkg.cfg.d/99mmdebstrap"""


def debian_source():
    """Returns the source from which this machine gets Debian's packages."""
    return run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()[:1]


def make_image():
    """Returns the folder with the disk image, the kernel and ann's key. It is kept for a week."""
    kept = ROOT / "build" / "boot"
    if (kept / "disk").exists() and time.time() - (kept / "disk").stat().st_mtime < KEPT_S:
        return kept
    shutil.rmtree(kept, ignore_errors=True)
    kept.mkdir(parents=True)
    root = kept / "root"
    run("unshare", "--mount", "mmdebstrap", "--quiet", "--variant=minbase",
        "--dpkgopt=force-unsafe-io", f"--include={PACKAGES}", "trixie", root, *debian_source())
    for name, text in FILES.items():
        (root / name).write_text(text)
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", kept / "key")
    shutil.copy(kept / "key.pub", root)
    run("chroot", root, "sh", "-ec", SET_UP)
    shutil.copy(*root.glob("boot/vmlinuz-*"), kept / "kernel")
    shutil.copy(*root.glob("boot/initrd.img-*"), kept / "initrd")
    run("mke2fs", "-q", "-t", "ext4", "-E", "lazy_itable_init=0", "-d", root, kept / "new", "4G")
    shutil.rmtree(root)
    (kept / "new").rename(kept / "disk")
    return kept


class VirtualMachine:
    """Its disks are in `folder`. The spare one is /dev/vdb, and has no file system at first."""

    def __init__(self, folder):
        self.folder, self.image = pathlib.Path(folder), make_image()
        self.qemu = None
        run("cp", "--sparse=always", self.image / "disk", self.folder)
        run("truncate", "--size", "2G", self.folder / "spare")

    def boot(self):
        (self.folder / "ssh").unlink(missing_ok=True)
        self.qemu = subprocess.Popen([
            "unshare", "--net", "sh", "-c", 'ip link set lo up && echo && exec "$@"', "sh",
            "setpriv", "--pdeathsig", "KILL",
            "qemu-system-x86_64", "-accel", "tcg", "-cpu", "Nehalem", "-m", "2048",
            "-nodefaults", "-display", "none", "-no-reboot", "-serial", "file:console.log",
            "-kernel", self.image / "kernel", "-initrd", self.image / "initrd",
            # With norandmaps, all processes share the emulator's translations of the libraries.
            "-append", ("root=/dev/vda ro quiet console=ttyS0 systemd.show_status=1 norandmaps "
                        "mitigations=off cryptomgr.notests tsc=reliable no_timer_check"),
            "-netdev", "user,id=wire,restrict=on,hostfwd=tcp:127.0.0.1:22-10.0.2.15:22",
            "-device", "virtio-net-pci,netdev=wire,romfile=", "-device", "virtio-rng-pci",
            "-drive", "file=disk,format=raw,if=virtio",
            "-drive", "file=spare,format=raw,if=virtio"],
            cwd=self.folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        assert self.qemu.stdout.readline() == b"\n"  # From now on, its network is its own.
        self.wait_for("true")

    def cut_power(self):
        """The machine loses its page cache. Its disks keep all that they have received."""
        if self.qemu is not None:
            self.qemu.kill()
            self.qemu.communicate()
            self.qemu = None

    def reboot(self):
        self.attempt("sudo systemctl reboot")
        self.qemu.communicate(timeout=TIMEOUT_S)
        self.boot()

    def command(self, remote):
        assert self.qemu.poll() is None, "the machine has ended"
        options = {"StrictHostKeyChecking": "no", "UserKnownHostsFile": "/dev/null",
                   "BatchMode": "yes", "IdentitiesOnly": "yes", "ConnectTimeout": 60,
                   "KexAlgorithms": "curve25519-sha256", "ControlMaster": "auto",
                   "ControlPath": self.folder / "ssh", "ControlPersist": TIMEOUT_S}
        return ["nsenter", "--net", "--target", str(self.qemu.pid), "ssh", "-q", "-F", "/dev/null",
                "-i", self.image / "key", *(f"-o{name}={value}" for name, value in options.items()),
                "ann@127.0.0.1", remote]

    def attempt(self, script):
        """Runs a script in ann's home until a command fails. Returns the CompletedProcess."""
        return subprocess.run(self.command('bash -ec "$(cat)" </dev/null'), input=script, text=True,
                              capture_output=True, timeout=TIMEOUT_S, check=False)

    def run(self, script):
        """Returns the output of a script that must succeed."""
        done = self.attempt(script)
        assert done.returncode == 0, f"{script}\n{done.stdout}\n{done.stderr}\n{self.log()}"
        return done.stdout.strip()

    def wait_for(self, script):
        """Waits until the script succeeds. The pause leaves the emulator to the machine's work."""
        until(lambda: self.attempt(f"sleep 1; {script}").returncode == 0,
              lambda: f"{script}\n{self.log()}", TIMEOUT_S)

    def put(self, file, name):
        with open(file, "rb") as source:
            subprocess.run(self.command(f"mkdir -p $(dirname {name}); cat >{name}"), stdin=source,
                           timeout=TIMEOUT_S, check=True)

    def log(self):
        return self.attempt("sudo journalctl --boot --unit 'esker*' --lines 40").stdout
