# Three racks, whose hosts have just booted. One host is evacuated and switched off, and then another rack fails. The guests of the
# other hosts are killed, to show that their disks can be opened.
#
# Expected: the evacuation has kept each object in three racks, and all VMs run.
name: "An evacuation keeps the votes in three racks"
duration: 60s
cluster:
  hosts:
    - { name: a1, site: east }
    - { name: a2, site: east }
    - { name: b1, site: west }
    - { name: b2, site: west }
    - { name: c1, site: north }
    - { name: c2, site: north }
vms:
  - { name: at-a1, count: 2, on: a1, disks: [2MiB] }
  - { name: at-b1, count: 2, on: b1, disks: [2MiB] }
  - { name: at-c1, count: 2, on: c1, disks: [2MiB] }
steps:
  - { at: 5s, maintenance: a1, on: true, evacuateData: true }
  - { at: 30s, crash: a1 }
  - { at: 35s, crash: c1 }
  - { at: 35s, crash: c2 }
  - { at: 42s, killGuest: at-b1-1 }
  - { at: 42s, killGuest: at-b1-2 }
expect:
  - { at: 58s, vm: "*", state: writing, on: [a2, b1, b2] }
