# Two masters try to restart the same VMs, and the lock admits one (patent, section 4.1). The HA network splits, then h2
# dies with its VMs. Both masters know that the VMs are protected and can reach their objects.
#
# Expected: for each VM one master wins. The other finds the lock held, records that the VM runs in the other partition,
# and leaves it alone.
name: The HA network splits and a host dies; both masters try
duration: 80s
cluster: { hosts: 6 }
vms: [{ name: web, count: 2, on: h2, storageHosts: [h3, h4, h5] }]
steps:
  - { at: 10s, partition: ha, groups: [[h1, h2, h3], [h4, h5, h6]] }
  - { at: 30s, crash: h2 }
  - { at: 60s, heal: all }
expect:
  - { at: 29s, masters: [[h1, h2, h3], [h4, h5, h6]] }
  - { at: 29s, vm: "web-*", state: writing, on: [h2] }
  - { at: 50s, vm: "web-*", state: writing, on: [h1, h3, h4, h5, h6] }
  - { at: 50s, protected: "web-*" }
  - { at: 75s, masters: [[h1, h3, h4, h5, h6]] }
  - { at: 75s, vm: "web-*", state: writing }
  - { vm: "web-*", restartedWithin: 8s }
  - { counter: restartAttempts, min: 2 }
