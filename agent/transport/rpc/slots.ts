/** Limits concurrent work, in total and for each key. It refuses instead of waiting. */
export interface Slots {
  /** Returns the function that releases the slot, or null if none is free. */
  take(key: string): (() => void) | null;
}

export function createSlots(
  { max, perKeyMax }: { readonly max: number; readonly perKeyMax: number },
): Slots {
  const takenByKey = new Map<string, number>();
  let taken = 0;
  function take(key: string): (() => void) | null {
    const takenHere = takenByKey.get(key) ?? 0;
    if (taken >= max || takenHere >= perKeyMax) return null;
    taken++;
    takenByKey.set(key, takenHere + 1);
    let released = false;
    return function release() {
      if (released) return;
      released = true;
      taken--;
      const left = (takenByKey.get(key) ?? 1) - 1;
      if (left === 0) takenByKey.delete(key);
      else takenByKey.set(key, left);
    };
  }
  return { take };
}
