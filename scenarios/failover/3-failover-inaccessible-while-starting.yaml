# A VM becomes inaccessible during its restart (patent, section 3, second flow chart). The disks of h3 and h4 are slow,
# so the start of `web` takes long, and these hosts lose their storage network in the middle of it.
#
# Expected: the failed attempt puts `web` on the wait list, and is not repeated until its objects are accessible again.
name: A VM becomes inaccessible while it is being started
duration: 80s
cluster:
  hosts:
    - { name: h1 }
    - { name: h2 }
    - { name: h3, memory: 512MiB }
    - { name: h4, memory: 512MiB }
vms: [{ name: web, on: h2, storageHosts: [h2, h3, h4] }]
steps:
  - { at: 9s, slowDisk: h3, by: 300ms }
  - { at: 9s, slowDisk: h4, by: 300ms }
  - { at: 10s, crash: h2 }
  - { at: 14200ms, isolate: h3, network: storage }
  - { at: 14200ms, isolate: h4, network: storage }
  - { at: 20s, slowDisk: h3, by: 0ms }
  - { at: 20s, slowDisk: h4, by: 0ms }
  - { at: 45s, heal: all }
expect:
  - { at: 44s, vm: web, state: waiting, for: storage }
  - { from: 10s, to: 45s, vm: web, never: running }
  - { at: 60s, vm: web, state: writing, on: [h1] }
  - { at: 60s, protected: web }
  - { counter: restartAttempts, min: 2, max: 2 }
  - { counter: restartAttemptsFailed, min: 1, max: 1 }
