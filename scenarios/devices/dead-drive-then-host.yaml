# Five hosts. A data drive fails with I/O errors. A minute later the host with the other replica dies.
#
# Expected: the replica was rebuilt without the repair delay, so HA restarts the VM with all its data.
name: A dead drive is rebuilt before the next failure
duration: 105s
cluster:
  secondPath: on
  hosts:
    - { name: h1, devices: [{ name: d1, class: fast, diskGiB: 400 }] }
    - { name: h2, devices: [{ name: d1, class: fast, diskGiB: 400 }] }
    - { name: h3, devices: [{ name: d1, class: fast, diskGiB: 400 }] }
    - { name: h4, devices: [{ name: d1, class: fast, diskGiB: 400 }] }
    - { name: h5, devices: [{ name: d1, class: fast, diskGiB: 400 }] }
vms:
  - { name: db, on: h2, disks: [16MiB], policy: { deviceClass: fast }, storageHosts: [h1, h2, h3] }
steps:
  - { at: 10s, failDisk: h1, device: d1 }
  - { at: 70s, crash: h2 }
expect:
  - { at: 100s, vm: "*", state: writing }
