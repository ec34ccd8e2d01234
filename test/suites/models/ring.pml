/* One block of one replica with a ring, after docs/internals/protocols/ring.md. Writes are numbered, and so is the record of each.
   The kernel may write any cached page to the drive at any time. The daemon may die, and the power fail, between any two steps.

   Checked:
   - A read returns the last acknowledged write. After a power cut it returns the last flushed write or a later one.
   - After an opening, a block that fails its checksum has a mark, and so has a write that the writer has not cleared.
   - The log never has the version of a write that only the ring has.

   Each -DNO_... leaves one rule out. */
#ifndef WRITES
#define WRITES 4
#endif
/* The page cache, and the drive. */
byte data, dataD, sum, sumD, start = 1, startD = 1, half[2], halfD[2];
bit markD;
/* The daemon's memory. `drain` is the next step: 1 mark, 2 write, 3 log, 4 sync, 5 retire, 6 sync, 7 forget. */
byte current, sealed, sealedEnd, entry, drain, unwritten, version;
bit at, marked, kept, isDirect, isReloaded;
/* The guest and the writer. */
byte count, acked, flushed, cleared;

#define live (current > 0 || sealed > 0)
#define content (current > 0 -> current : (sealed > 0 -> sealed : data))
#define replayed(i) (half[i] >= start -> half[i] : 0)
#define hasRoom (!isReloaded && unwritten == 0)
#ifdef NO_OVERLAP
#define mayGoHome true
#else
#define mayGoHome (!live && unwritten == 0)
#endif

inline syncRing() { halfD[0] = half[0]; halfD[1] = half[1]; startD = start }
inline syncData() { dataD = data; sumD = sum }
inline reopen() {
  current = 0; unwritten = 0; kept = 0; isDirect = 1; version = 0; entry = sum; marked = markD;
  sealed = (replayed(0) > replayed(1) -> replayed(0) : replayed(1));
  sealedEnd = count + 1; drain = 1; isReloaded = 1;
#ifndef NO_REPLAY_MARK
  marked = marked || sealed > 0;
#endif
  assert(data == sum || markD);
  assert(content <= cleared || marked);
  /* An unsettled block is adopted. */
  entry = data
}

active proctype replica() {
  do
  /* A write into the ring. */
  :: atomic { count < WRITES && hasRoom -> count++; marked = 1; current = count; acked = count;
#ifdef NO_RECORD
       unwritten = count
#else
       half[at] = count
#endif
     }
  :: atomic { unwritten > 0 -> half[at] = unwritten; unwritten = 0 }
  /* A direct write. */
  :: atomic { count < WRITES && mayGoHome -> count++; marked = 1; markD = 1; data = count; entry = count; isDirect = 1;
       acked = count; current = 0; if :: drain > 2 -> sealed = 0 :: else fi }
  /* A flush. */
  :: atomic { unwritten == 0 ->
       if :: isDirect || !live -> sum = entry; syncData(); isDirect = 0 :: else fi;
#ifndef NO_RING_SYNC
       if :: live -> syncRing() :: else fi;
#endif
#ifndef NO_LATE_VERSION
       if :: !live -> version = acked :: else fi;
#else
       version = acked;
#endif
       assert(version <= data);
       flushed = acked }
  /* The writer clears the mark, and the header vouches. */
  :: atomic { marked && flushed == acked && !isDirect -> marked = 0; cleared = acked }
  :: atomic { markD && !marked && !kept -> markD = 0 }
  /* The drain. */
  :: atomic { drain == 0 && current > 0 && unwritten == 0 -> sealed = current; sealedEnd = current + 1; current = 0; at = !at; drain = 1 }
  :: atomic { drain == 1 -> drain = 2;
#ifndef NO_MARK
       markD = markD || sealed > 0;
#endif
#ifndef NO_KEPT_MARK
       kept = 1
#endif
     }
  :: atomic { drain == 2 -> drain = 3;
#ifdef NO_OLDER_HOME
       if :: sealed > 0 && current == 0 -> data = sealed; entry = sealed :: else fi
#else
       if :: sealed > 0 -> data = sealed; entry = sealed :: else fi
#endif
     }
  :: atomic { drain == 3 -> sum = entry; drain = 4 }
  :: atomic { drain == 4 -> drain = 5;
#ifndef NO_HOME_SYNC
       syncData()
#endif
     }
  :: atomic { drain == 5 -> start = sealedEnd; kept = 0; drain = 6 }
  :: atomic { drain == 6 -> drain = 7;
#ifndef NO_START_SYNC
       startD = start
#endif
     }
  :: atomic { drain == 7 -> sealed = 0; isReloaded = 0; drain = 0 }
  /* The kernel. */
  :: dataD = data
  :: sumD = sum
  :: startD = start
  :: halfD[0] = half[0]
  :: halfD[1] = half[1]
  /* A read, a crash of the daemon, and a power cut. An opening syncs the ring before it trusts the anchor. */
  :: assert(content == acked)
  :: atomic { true -> syncRing(); reopen() }
  :: atomic { true -> data = dataD; sum = sumD; start = startD; half[0] = halfD[0]; half[1] = halfD[1]; reopen();
       assert(content >= flushed); acked = content; flushed = (flushed > acked -> acked : flushed) }
  od
}
