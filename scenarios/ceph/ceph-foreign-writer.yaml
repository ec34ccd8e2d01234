# Another hypervisor opens the images of two VMs. A user's start is refused until it has closed them. A failover goes
# ahead, because Ceph cannot tell a writer from a backup tool.
name: A foreign writer stops a user's start, and no failover
duration: 30s
cluster: { hosts: 3, backend: ceph }
vms:
  - { name: web, on: h1 }
  - { name: db, on: h3 }
steps:
  - { at: 0.5s, powerOff: web }
  - { at: 3s, openForeignWriter: web }
  - { at: 3s, openForeignWriter: db }
  - { at: 4s, powerOn: web, via: h1 }
  - { at: 6s, crash: h3 }
  - { at: 24s, closeForeignWriter: web }
  - { at: 25s, powerOn: web, via: h1 }
expect:
  - { at: 23s, vm: web, state: "off" }
  - { at: 23s, vm: db, state: writing, on: [h1, h2] }
  - { at: 30s, vm: web, state: writing }
