# A VM may run only on h2, which dies and boots again while it is cut off. Its HA network returns before its storage
# network, so at first it is a target that does not reach the VM's objects.
#
# Expected: the VM starts there as soon as h2 reaches them, and not at the next slow poll.
name: A returning host is used as soon as it reaches the storage
duration: 36s
cluster: { hosts: 3 }
vms:
  - { name: a, on: h2, affinity: { hosts: [h2], required: true }, storage: shared, unfenced: true }
steps:
  - { at: 5s, crash: h2 }
  - { at: 12s, isolate: h2, network: both }
  - { at: 13s, boot: h2 }
  - { at: 20s, heal: ha }
  - { at: 27s, heal: all }
expect:
  - { at: 12s, vm: a, state: waiting, for: capacity }
  - { at: 26s, vm: a, state: waiting, for: capacity }
  - { at: 33s, vm: a, state: writing, on: [h2] }
  - { counter: restartAttempts, min: 1, max: 1 }
