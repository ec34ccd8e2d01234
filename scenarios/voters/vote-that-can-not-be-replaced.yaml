# A failing repair does not block a policy change. h3 is lost, and no host can take over its vote. A user then sets the
# disk's policy to tolerate no failures.
#
# Expected: the disk then needs only h1. The VM and its namespace object keep their policy.
name: A vote that cannot be replaced does not keep back another policy
duration: 150s
cluster: { hosts: 3, options: { repairDelay: 20s } }
vms:
  - { name: web, on: h1, disks: [4MiB], storageHosts: [h1, h2, h3] }
steps:
  - { at: 10s, crash: h3 }
  - { at: 60s, setPolicy: web, policy: { failuresToTolerate: 0 }, via: h1 }
expect:
  - { at: 140s, vm: web, state: writing, on: [h1] }
  - { from: 0s, to: 150s, vm: web, never: paused }
