// Simulates a scenario file with a view of its progress, and then plays it.

import { useEffect, useState } from 'preact/hooks';
import { Button } from '../../../components/button.tsx';
import { Card } from '../../../components/card.tsx';
import { Progress } from '../../../components/progress.tsx';
import { Alert, Notice } from '../../../components/states.tsx';
import { ClusterPicture } from '../../../picture/cluster-picture.tsx';
import { Player } from './player.tsx';
import type { WorkerReply } from './recording.ts';
import { startWorker } from './start-worker.ts';
import './player.css';

export function Run({ text }: { text: string }) {
  const [reply, setReply] = useState<WorkerReply | null>(null);
  const [isStopped, setStopped] = useState(false);
  useEffect(() => (isStopped ? undefined : startWorker(text, setReply)), [text, isStopped]);

  if (reply?.kind === 'done') return <Player recording={reply.recording} />;
  if (isStopped) return <Notice title="The simulation was stopped" />;
  if (reply?.kind === 'failed') {
    return (
      <Alert title="The scenario cannot run">
        <pre class="prewrap">{reply.message}</pre>
      </Alert>
    );
  }
  const progress = reply?.kind === 'progress' ? reply : null;
  return (
    <Card>
      {progress && <ClusterPicture scene={progress.scene} minVms={4} />}
      <div class="sim-running">
        <Progress
          label="Simulation"
          fraction={progress?.share ?? null}
          text={reply ? 'Simulating…' : 'Setting up the hosts and VMs…'}
        />
        <Button onClick={() => setStopped(true)}>Stop</Button>
      </div>
    </Card>
  );
}
