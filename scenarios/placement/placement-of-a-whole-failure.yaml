# The VMs of a failed host are planned together. h1 dies, and the VMs only just fit on the other hosts.
#
# Expected:
# - All five `near` VMs go to h4, although it takes only four starts at once.
# - `db` keeps its memory while it waits for `dns`, and the small VMs leave it the only host on which it fits.
# - `scratch` has the lowest priority and waits, although it was ready before `db`.
name: The VMs of one failure are placed together
duration: 22s
cluster:
  hosts:
    - { name: h1, memory: 32768MiB }
    - { name: h2, memory: 8192MiB }
    - { name: h3, memory: 4096MiB }
    - { name: h4, memory: 2560MiB }
vms:
  - { name: near, count: 5, on: h1, memory: 512MiB, affinity: { hosts: [h1, h4] } }
  - { name: dns, on: h1, memory: 1024MiB, storageHosts: [h1, h2, h3], priority: highest }
  - { name: db, on: h1, memory: 7680MiB, priority: highest, after: [dns] }
  - { name: app, count: 2, on: h1, memory: 1024MiB, storageHosts: [h1, h2, h3], whenHung: ignore }
  - { name: scratch, on: h1, memory: 6144MiB, priority: lowest }
steps:
  - { at: 5s, crash: h1 }
expect:
  - { at: 20s, vm: "near-*", state: writing, on: [h4] }
  - { at: 20s, vm: db, state: writing, on: [h2] }
  - { at: 20s, vm: dns, state: writing, on: [h3] }
  - { at: 20s, vm: "app-*", state: writing, on: [h3] }
  - { at: 20s, vm: scratch, state: waiting, for: capacity }
  - { counter: restartAttemptsFailed, max: 0 }
