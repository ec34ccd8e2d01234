# Two hosts with three data drives each, and a witness. One host is lost. After the repair delay a drive of the other fails.
#
# Expected: each disk has got a twin on a second drive, so the VMs can be restarted.
name: The last host keeps a second copy on another drive
duration: 135s
cluster:
  secondPath: on
  options: { repairDelay: 30s }
  hosts:
    - name: a
      devices: [{ name: d1, class: fast }, { name: d2, class: fast }, { name: d3, class: fast }]
    - name: b
      devices: [{ name: d1, class: fast }, { name: d2, class: fast }, { name: d3, class: fast }]
    - { name: w, kind: witness }
vms:
  - { name: at-b, count: 3, on: b, disks: [16MiB], policy: { deviceClass: fast } }
steps:
  - { at: 10s, crash: a }
  - { at: 80s, failDisk: b, device: d1 }
  - { at: 100s, killGuest: at-b-1 }
  - { at: 100s, killGuest: at-b-2 }
  - { at: 100s, killGuest: at-b-3 }
expect:
  - { at: 130s, vm: "*", state: writing }
