"""The driver: it plays the person who types runbook's commands.

`base.Driver` types a command, checks its exit code, its events and the commands that it prints, and reads the journal.
A back end says where the command runs:

| back end | the command runs | the hosts are |
|---|---|---|
| `fake.FakeDriver` | in the test's process | objects in memory |
| `lab.LabDriver` | in a process of its own | a lab |
| `real.RealDriver` | in a process of its own | a kubeadm cluster |
"""
