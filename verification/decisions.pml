/*
 * Prints the decisions of rules.pml for all small inputs, one JSON object per line. A test gives the same inputs to the
 * code. Run it with `node verification/verify.js --decisions`.
 */
#define OFF 0
#include "rules.pml"

/* The input is a number, of which each variable takes one digit. */
hidden int input, digits, code, previous;
hidden byte client, node, seen, isComplete, isSorted, lost, promoted, idle, given;
#define take(variable, base) variable = digits % (base); digits = digits / (base)

/* A node has no guard, SHORT with a recorded target, or any configuration. */
#define GUARDS 9
inline setNode(n, isCurrent) {
  guard[n] = (code == GUARDS - 1 -> SHORT : code);
  drop(target, n); target = target | ((code == GUARDS - 1) << n);
  drop(current, n); current = current | ((isCurrent && guard[n] != NONE) << n)
}

inline printStart() {
  printf("\"terms\":%d,\"deployment\":%d,\"nodes\":[", terms[0], deployment[0])
}

inline printNode(n) {
  printf("[%d,%d,%d,%d,%d,%d,", guard[n], has(current, n), has(kept, n), has(target, n), quarantine[n], has(marked, n));
  printf("%d]", wait[n])
}

inline printNodes(set) {
  printStart();
  for (node : 0 .. 4) {
    if
    :: has(set, node) -> printNode(node); if :: (set >> node) > 1 -> printf(",") :: else fi
    :: else
    fi
  }
  printf("],")
}

/* Each node is silent, or answers with a guard of this or an earlier process. Five nodes come in one order only. */
#define ANSWERS (2 * GUARDS + 1)
inline surveys() {
  code = (size(terms[0]) == 1 -> 1 : (size(terms[0]) == 3 -> ANSWERS * ANSWERS : ANSWERS * ANSWERS * ANSWERS * ANSWERS));
  input = 2 * ANSWERS * code;
  do
  :: input == 0 -> break
  :: else ->
     input--; digits = input; seen = 0; previous = 0; isSorted = 1;
     take(isComplete, 2);
     for (node : 0 .. size(terms[0]) - 1) {
       take(code, ANSWERS);
       isSorted = isSorted && code >= previous; previous = code;
       seen = seen | ((code < 2 * GUARDS) << node);
       code = code % GUARDS; setNode(node, (previous < GUARDS))
     }
     if
     :: (isSorted || size(terms[0]) < 5) && (isComplete || count(seen) < size(terms[0])) ->
        survey(0, seen, isComplete);
        printf("{\"of\":\"survey\","); printNodes(seen);
        printf("\"isComplete\":%d,\"ttl\":%d,\"kind\":\"", isComplete, verdictTtl); printm(verdict); printf("\"}\n")
     :: else
     fi
  od;
  skip
}

inline admissions() {
  for (input : 0 .. GUARDS * 64 * 5 * 2 * 3 - 1) {
    digits = input;
    take(code, GUARDS); take(given, 2); setNode(0, given);
    take(kept, 2); take(durable, 2); take(lost, 2); take(promoted, 2); take(idle, 2);
    take(given, 5); take(verdictTtl, 2); verdictTtl++; take(pause[0], 3);
    verdict = (given == 1 -> majority : (given == 2 -> unopposed : (given == 3 -> opposed : (given == 4 -> undecided : NONE))));
    admit(0, 0, lost, promoted, idle);
    printf("{\"of\":\"admission\","); printNodes(1);
    printf("\"pause\":%d,\"length\":%d,", pause[0], admittedLength);
    printf("\"durable\":%d,\"lost\":%d,\"promoted\":%d,\"idle\":%d,\"verdict\":\"", durable, lost, promoted, idle);
    printm(verdict); printf("\",\"verdictTtl\":%d,\"ttl\":%d,\"kind\":\"", verdictTtl, admittedTtl);
    printm(admission); printf("\"}\n")
  }
  kept = 0; pause[0] = 0
}

/* Any guards, a quarantine on the first node, and a stored wait on the first or second. Five come in one order only. */
inline repairs() {
  input = GUARDS * GUARDS * GUARDS * 36 * (size(terms[0]) == 5 -> GUARDS * GUARDS : 1);
  do
  :: input == 0 -> break
  :: else ->
     input--; digits = input; wait[0] = 0; wait[1] = 0; previous = 0; isSorted = 1;
     for (node : 0 .. size(terms[0]) - 1) {
       take(code, GUARDS); setNode(node, 1);
       isSorted = isSorted && code >= previous; previous = code
     }
     take(quarantine[0], 3); take(marked, 2); take(given, 2); take(wait[given], 3);
     if
     :: isSorted || size(terms[0]) < 5 ->
        planRepair(0);
        printf("{\"of\":\"repair\","); printNodes(members(terms[0]));
        printf("\"isMinority\":%d,\"quarantine\":%d,\"wait\":%d}\n", isMinority, planQuarantine, planWait)
     :: else
     fi
  od;
  quarantine[0] = 0; marked = 0; wait[0] = 0; wait[1] = 0
}

active proctype table() {
  d_step {
    for (code : SHORT .. AWAY) {
      printf("{\"of\":\"terms\",\"terms\":%d,\"list\":%d,\"size\":%d,\"ttl\":%d}\n", code, list(code), size(code), ttl(code))
    }
    for (client : 0 .. 5) {
      terms[0] = (client <= 1 -> SHORT : (client <= 3 -> LONG : (client == 4 -> SOLO : WIDE)));
      deployment[0] = (client == 1 -> 1 : (client == 3 -> 2 : 0));
      surveys(); admissions();
      if :: size(terms[0]) > 1 -> repairs() :: else fi
    }
    skip
  }
}
