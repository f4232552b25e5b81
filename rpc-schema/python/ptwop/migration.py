"""The one transaction in which a migration tool's whole run happens, on a channel with `schema=own`."""

import logging
import sys
from sqlite3 import OperationalError

from ptwop import errors
from ptwop.exchange import Disconnected
from ptwop.functions import Used
from ptwop.methods import SqlExecStatements
from ptwop.sqlite_errors import locked
from ptwop.transactions import Transactions, UnknownOutcome

NOTHING_WRITTEN = "The migration was rolled back, and none of its steps was written"


class Migration:
    """It begins with the first write, so a run with nothing to do takes no lock. It is never replayed."""

    def __init__(self, transactions: Transactions) -> None:
        self._transactions = transactions
        self.tx = ""
        """Empty until the migration has begun, and after `end`."""
        self.early_queries: dict[str, tuple[SqlExecStatements, Used]] = {}
        """The queries before the first write, by their text. The daemon must see them too, because writes may depend on them."""
        self._is_aborted = False
        self._earlier_exception: BaseException | None = None

    def open(self) -> None:
        """Begins the transaction if necessary. Raises OperationalError after `abort`."""
        if self._is_aborted:
            raise OperationalError(f"{NOTHING_WRITTEN}, because an earlier statement failed. Run it again.")
        if not self.tx:
            try:
                self.tx = self._transactions.begin(immediate=True, migration=True)
            except errors.TimedOut as error:
                raise locked(error) from error
            self._earlier_exception = sys.exception()

    def abort(self) -> None:
        """Rolls back. The rest of the run fails, so that it cannot commit without its beginning."""
        self._is_aborted = True
        self._transactions.rollback(self.tx)

    def end(self) -> None:
        """Commits, or rolls back if the caller is handling an exception that arose during the migration.
        Tools close their connection in both cases, and tell it nothing else."""
        if not self.tx:
            return
        try:
            if self._is_failing():
                self.abort()
                logging.getLogger("ptwop").warning("%s.", NOTHING_WRITTEN)
            else:
                self.open()
                self._commit()
        finally:
            self.tx, self._is_aborted, self._earlier_exception = "", False, None

    def _is_failing(self) -> bool:
        error = sys.exception()
        return error not in (None, self._earlier_exception) and not (isinstance(error, SystemExit) and not error.code)

    def _commit(self) -> None:
        try:
            why = self._transactions.commit(self.tx)
        except UnknownOutcome as error:
            raise OperationalError("It is not known whether the migration was committed. Check before you repeat it.") from error.__cause__
        except BaseException:
            self.abort()
            raise
        if why:
            reason = why.reason if isinstance(why, Disconnected) else why  # Its own text doubts the outcome.
            raise OperationalError(f"{NOTHING_WRITTEN}. Run it again. The reason: {reason}") from why
