# A VM migrates, and then its new host dies while Ceph has no monitors. Nobody can blocklist the old client, so the VM
# waits for them. The even seed gives the image an exclusive lock, which the migration has to pass on.
name: A VM on Ceph waits until its former client can be fenced
seed: 2
duration: 26s
cluster: { hosts: 3, backend: ceph }
vms:
  - { name: web, on: h1 }
steps:
  - { at: 1s, migrate: web, to: h2 }
  - { at: 6s, stopMonitors: ceph }
  - { at: 7s, crash: h2 }
  - { at: 18s, startMonitors: ceph }
expect:
  - { at: 7s, vm: web, state: writing, on: [h2] }
  - { at: 17s, vm: web, state: waiting, for: storage }
  - { at: 26s, vm: web, state: writing, on: [h1, h3] }
  - { counter: migrations, min: 1, max: 1 }
