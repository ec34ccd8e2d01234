# Protection state survives a partition that would cut off a central protection file (patent, section 2). Of five hosts,
# h1 and h2 would hold the file's two replicas, and are partitioned from h3, h4 and h5, which store all VMs.
#
# Expected: each VM's protection state is in its own namespace object, so the master of h3, h4 and h5 knows every VM
# that it can reach. It restarts `moved`, whose host is on the other side, and `web`, whose host dies later. `holdfast
# sim compare` shows that with a central file this master knows none of the VMs.
name: Five hosts split, and a central file would be on the wrong side
duration: 90s
cluster: { hosts: 5, networks: shared }
vms:
  - { name: moved, on: h1, storageHosts: [h3, h4, h5] }
  - { name: web, count: 2, on: h4, storageHosts: [h3, h4, h5] }
steps:
  - { at: 10s, partition: both, groups: [[h1, h2], [h3, h4, h5]] }
  - { at: 25s, crash: h4 }
  - { at: 50s, heal: all }
  - { at: 55s, boot: h4 }
expect:
  - { at: 24s, masters: [[h1, h2], [h3, h4, h5]] }
  - { at: 24s, vm: moved, state: writing, on: [h3, h4, h5] }
  - { at: 24s, protected: "*" }
  - { at: 40s, vm: "*", state: writing, on: [h3, h5] }
  - { at: 40s, protected: "*" }
  - { at: 75s, masters: [[h1, h2, h3, h4, h5]] }
  - { at: 75s, vm: "*", state: writing, on: [h3, h5] }
  - { vm: "*", restartedWithin: 8s }
  - { counter: restartAttemptsFailed, max: 0 }
