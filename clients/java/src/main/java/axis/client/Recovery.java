package axis.client;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** What the axis has lost in restores from a backup. */
public final class Recovery {
    /** Whether the axis refuses packages until its operators resume it. */
    public final boolean isStopped;
    /** The periods whose packages may be lost, oldest first. */
    public final List<Gap> gaps = new ArrayList<>();
    /** The IDs of our packages whose content is lost. Submit their bytes again. */
    public final List<String> missing = new ArrayList<>();

    Recovery(Map<String, Object> json) {
        isStopped = Boolean.TRUE.equals(json.get("is_stopped"));
        Json.objects(json.get("gaps")).forEach(gap -> gaps.add(new Gap(gap)));
        Json.objects(json.get("missing")).forEach(item -> missing.add(Json.string(item.get("package_id"))));
    }

    /** A period whose packages the axis may have lost. */
    public static final class Gap {
        public final long log;
        public final String since;
        public final String until;
        /** Whether this system has reported its repair. */
        public final boolean isRepaired;

        Gap(Map<String, Object> json) {
            log = Json.number(json.get("log"));
            since = Json.string(json.get("since"));
            until = Json.string(json.get("until"));
            isRepaired = Boolean.TRUE.equals(json.get("is_repaired"));
        }
    }
}
