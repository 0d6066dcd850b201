"""Locks that a killed restic has left in the off-site repository."""

import os
import subprocess

import flock
import offsite_lab
from flock import CLUSTER, eventually
from offsite_lab import PASSWORD


class Locks(offsite_lab.OffsiteTest):
    """One after the other."""

    @classmethod
    def prepare(cls):
        cls.mount_disk()
        cls.repository = cls.disk / "covey"
        cls.flock.apply({"cluster.yaml": CLUSTER})

    def locks(self):
        return list(self.repository.glob("locks/" + "?" * 64))

    def leave_lock(self, preparation):
        """Kills a restic that has its own host name and process ids. The next backup then checks
        the repository, for which it must be alone in it."""
        with subprocess.Popen(["unshare", "--uts", "--pid", "--kill-child", "sh", "-c",
                               f'{preparation} && restic --no-cache -r "$0" backup --stdin; exit',
                               self.repository], env={**os.environ, "RESTIC_PASSWORD": PASSWORD},
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
            eventually(self.locks, "no lock")
            other.kill()
            other.stdout.read()  # until restic has ended too
        (self.pi1.state / "data/offsite/checked").unlink(missing_ok=True)

    def test_1_an_own_lock_goes_although_another_program_has_its_process_id(self):
        self.flock.push(self.settings(CLUSTER))
        self.backed_up()
        self.cheapen_key(self.repository)
        with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as bystander:
            self.leave_lock(f"echo {bystander.pid - 1} >/proc/sys/kernel/ns_last_pid")
            self.must("offsite", "backup")
            self.assertIsNone(bystander.poll(), "restic unlock has sent it SIGHUP")
        self.assertEqual(self.locks(), [])

    def test_2_the_lock_of_another_host_stays_until_the_owner_removes_it(self):
        self.leave_lock("hostname laptop")
        left = self.locks()
        self.refused("laptop locked the repository", "offsite", "backup")
        self.says("If no restic runs there: agentctl offsite backup --unlock")
        self.assertLessEqual(set(left), set(self.locks()))
        self.must("offsite", "backup", "--unlock")
        self.assertFalse(left[0].exists())
        self.says("All good")


if __name__ == "__main__":
    flock.main()
