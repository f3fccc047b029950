/** Limits concurrent work, in total and for each key. It refuses instead of waiting. */
export interface Slots {
  /** Returns the function that releases the slot, or null if none is free. */
  take(key: string): (() => void) | null;
}

export interface SlotLimits {
  readonly max: number;
  readonly perKeyMax: number;
}

export function createSlots({ max, perKeyMax }: SlotLimits): Slots {
  const takenByKey = new Map<string, number>();
  let taken = 0;
  function take(key: string): (() => void) | null {
    const takenHere = takenByKey.get(key) ?? 0;
    if (taken >= max || takenHere >= perKeyMax) return null;
    taken++;
    takenByKey.set(key, takenHere + 1);
    let held = true;
    return function release() {
      if (!held) return;
      held = false;
      taken--;
      const left = (takenByKey.get(key) ?? 1) - 1;
      if (left === 0) takenByKey.delete(key);
      else takenByKey.set(key, left);
    };
  }
  return { take };
}
