// Files that are open for one piece of work.

/** Closes the file when the work has finished or failed. */
export async function withFile<File extends { close(): Promise<void> }, Result>(
  opening: Promise<File>,
  work: (file: File) => Promise<Result>,
): Promise<Result> {
  const file = await opening;
  try {
    return await work(file);
  } finally {
    await file.close();
  }
}
