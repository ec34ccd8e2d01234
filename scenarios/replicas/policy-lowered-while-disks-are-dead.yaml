# A policy is lowered while disks are dead. `web` has five voters, and the disks of two fail, which its policy
# tolerates. Then a user lowers the policy to one that needs three voters.
#
# Expected: the three working voters stay. Keeping the first three instead would make the record wait forever for two
# dead disks, and `web` could never be powered on again.
name: A policy is lowered while disks are dead
duration: 150s
cluster: { hosts: 5 }
vms:
  - {
      name: web,
      on: h4,
      disks: [4MiB],
      policy: { failuresToTolerate: 2 },
      storageHosts: [h1, h2, h3, h4, h5],
    }
steps:
  - { at: 10s, failDisk: h1 }
  - { at: 10s, failDisk: h2 }
  - { at: 20s, setPolicy: web, policy: { failuresToTolerate: 1 }, via: h4 }
  - { at: 60s, powerOff: web, via: h4 }
  - { at: 80s, powerOn: web, via: h4 }
expect:
  - { from: 0s, to: 60s, vm: web, never: paused }
  - { at: 75s, vm: web, state: off }
  - { at: 120s, vm: web, state: writing }
