import { describeLockNode } from "./lock-node.contract.ts";
import { openNodeOnServer } from "./node-on-server.fixture.ts";

describeLockNode("ioredis on a real redis-server", () => openNodeOnServer());
