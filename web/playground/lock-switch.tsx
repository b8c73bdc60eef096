/** The switch between the two locks, for the tour and the scenarios. */
import type { JSX } from "preact";
import { type Lock, LOCK_NAMES, LOCKS } from "../../harness/modes/playground/controls.ts";

interface SwitchProps {
  /** `undefined` if another lock runs. */
  readonly lock: Lock | undefined;
  readonly hint: string;
  readonly isDisabled?: boolean;
  readonly onChange: (lock: Lock) => void;
}

export function LockSwitch({ lock, hint, isDisabled = false, onChange }: SwitchProps): JSX.Element {
  return (
    <div class="pg-lock">
      <div role="radiogroup" aria-label="Lock" aria-describedby="lock-hint">
        {LOCKS.map((choice) => (
          <label key={choice}>
            <input
              type="radio"
              name="lock"
              checked={choice === lock}
              disabled={isDisabled}
              onChange={() => onChange(choice)}
            />
            {LOCK_NAMES[choice]}
          </label>
        ))}
      </div>
      <p id="lock-hint">{hint}</p>
    </div>
  );
}
