# One host is in maintenance and off. The host with the other replica is lost for good, and then the first returns.
# The writes since the maintenance began have a second copy in a partial replica, so the guest goes on, and so does the next.
name: second failure in maintenance
duration: 45s
cluster:
  secondPath: on
  hosts: 5
vms:
  - { name: db, on: h4, disks: [16MiB], storageHosts: [h1, h2, h3] }
steps:
  - { at: 1s, maintenance: h1, on: true }
  - { at: 6s, crash: h1 }
  - { at: 16s, crash: h2 }
  - { at: 26s, boot: h1 }
  - { at: 35s, maintenance: h1, on: false }
  - { at: 38s, killGuest: db }
expect:
  - { at: 34s, vm: db, state: running }
  - { at: 44s, vm: db, state: running }
