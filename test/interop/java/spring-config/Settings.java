import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonInclude.Include;
import java.util.List;
import java.util.Map;

/** The properties below "app". */
@JsonInclude(Include.NON_NULL)
record Settings(String title, String maxSize, Db db, List<String> hosts, List<User> users, Map<String, String> labels) {
    @JsonInclude(Include.NON_NULL)
    record Db(String host, String port, Pool pool) {}

    @JsonInclude(Include.NON_NULL)
    record Pool(String min, String max) {}

    @JsonInclude(Include.NON_NULL)
    record User(String name, List<String> roles) {}
}
