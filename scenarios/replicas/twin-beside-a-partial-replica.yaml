# h1 is away, and the small third host has a partial replica. After the repair delay the disk gets a twin on h2. Then h2 dies, and h1 returns.
# The VM runs with every flushed write, as it does if h2 dies before the repair delay is over.
name: twin beside a partial replica
duration: 260s
cluster:
  options: { repairDelay: 60s }
  hosts:
    - { name: h1, devices: [{ name: d1, class: large }, { name: d2, class: large }] }
    - { name: h2, devices: [{ name: d1, class: large }, { name: d2, class: large }] }
    - { name: h3, diskGiB: 20 }
vms:
  - { name: db, on: h2, disks: [100GiB] }
steps:
  - { at: 10s, crash: h1 }
  - { at: 160s, crash: h2 }
  - { at: 170s, boot: h1 }
expect:
  - { at: 250s, vm: db, state: writing }
